/** Runs before each test file. Files share their process, so no spy or stubbed variable may outlive its file. */

import { afterAll, vi } from 'vitest';

afterAll(() => void vi.restoreAllMocks().unstubAllEnvs());
