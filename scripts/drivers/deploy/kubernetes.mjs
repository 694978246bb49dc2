/** Runs the pods of the StatefulSets with their commands, variables, projected files and HTTP probes. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { load, loadAll } from 'js-yaml';
import { asUser, blocksOf, eventually, pairsOf, read } from './testbed.mjs';

const kitFile = (name) => read(`deploy/kubernetes/${name}`);

/** Runs the page's commands that create the certificates, and returns the files of the Secret by key. */
async function createSecret(testbed) {
  const [block] = blocksOf('containers.md', 'Create the credentials');
  testbed.provide('kubectl', 'true');
  await testbed.shell(block);
  const paths = Array.from(block.matchAll(/--from-file=(\S+)/g), ([, path]) => path);
  return Object.fromEntries(
    paths.map((path) => [basename(path), readFileSync(join(testbed.home, 'nokv-admin', path), 'utf8')]),
  );
}

/** Creates the machine of a pod, with an empty volume. */
async function addPod(testbed, namespace, { metadata, spec }, index) {
  const machine = await testbed.addMachine(`${metadata.name}-${index}.${spec.serviceName}.${namespace}.svc`);
  const { containers, securityContext } = spec.template.spec;
  await machine.shell(`mkdir -p /etc/nokv; install -d -g ${securityContext.fsGroup} -m 2775 /var/lib/nokv`);
  const fields = {
    "metadata.labels['apps.kubernetes.io/pod-index']": String(index),
    'spec.nodeName': machine.address,
  };
  return { machine, fields, container: containers[0], spec: spec.template.spec };
}

/** Writes the files of the projected volume, with its mode and group. */
async function project({ machine, spec }, files) {
  const mode = spec.volumes.find(({ projected }) => projected).projected.defaultMode;
  for (const [name, text] of Object.entries(files)) writeFileSync(`${machine.root}/etc/nokv/${name}`, text, { mode });
  await machine.shell(`chgrp ${spec.securityContext.fsGroup} /etc/nokv/*`);
}

function start(pod, configMaps, secret) {
  const { machine, fields, container, spec } = pod;
  const env = Object.assign({}, ...container.envFrom.map(({ configMapRef }) => configMaps[configMapRef.name]));
  for (const { name, value, valueFrom } of container.env) {
    const expanded = value?.replaceAll(/\$\((\w+)\)/g, (_, other) => env[other]);
    env[name] = expanded ?? fields[valueFrom.fieldRef?.fieldPath] ?? secret[valueFrom.secretKeyRef.key];
  }
  pod.server = machine.start(asUser(spec.securityContext.runAsUser, container.command), env);
}

/** Like the kubelet, the probe presents no certificate and verifies none. */
function probe(testbed, { machine, container }, kind) {
  const { path, port, scheme } = container[kind].httpGet;
  const { containerPort } = container.ports.find(({ name }) => name === port);
  return testbed.run(['curl', '-fsSk', `${scheme.toLowerCase()}://${machine.address}:${containerPort}${path}`]);
}

export async function runKubernetes(testbed) {
  const { configMapGenerator, namespace, resources } = load(kitFile('kustomization.yaml'));
  const secret = await createSecret(testbed);
  const configMaps = Object.fromEntries(
    configMapGenerator.map(({ name, literals = [] }) => [name, Object.fromEntries(pairsOf(literals))]),
  );
  const topology = JSON.parse(kitFile('raft_config.json'));
  const sets = resources.flatMap((name) => loadAll(kitFile(name))).filter(({ kind }) => kind === 'StatefulSet');
  const pods = [];
  for (const set of sets) {
    for (let i = 0; i < set.spec.replicas; i++) {
      pods.push(await addPod(testbed, namespace, set, set.spec.ordinals.start + i));
    }
  }
  const passes = (pod, kind) => eventually(() => probe(testbed, pod, kind));
  const launch = async (pod, bootstrap) => {
    await project(pod, { ...secret, 'raft_config.json': JSON.stringify(topology) });
    start(pod, { ...configMaps, 'nokv-bootstrap': bootstrap }, secret);
    for (const kind of ['startupProbe', 'livenessProbe', 'readinessProbe']) await passes(pod, kind);
  };

  // Each pod becomes ready before the next one starts, which shows that the probes cannot deadlock a first start.
  for (const pod of pods) await launch(pod, { NOKV_INIT: 'true' });
  const [first] = pods;
  const cluster = { ...configMaps['nokv-env'], NOKV_CLUSTER: topology.stores[0].addr };
  const nokv = (...args) => first.machine.run(['nokv', ...args], cluster);
  await eventually(() => nokv('doctor'));
  await nokv('put', 'a', 'kept');
  await nokv('regions', 'split', 'm');

  // After an outage, a store without a majority is alive but not ready. The restarts have no bootstrap ConfigMap.
  const stores = pods.slice(0, 3);
  await Promise.all(stores.map(({ server }) => server.stop('SIGKILL')));
  start(first, configMaps, secret);
  await passes(first, 'livenessProbe');
  await assert.rejects(probe(testbed, first, 'readinessProbe'), /503/);
  for (const pod of stores.slice(1)) start(pod, configMaps, secret);
  for (const pod of pods) await passes(pod, 'readinessProbe');

  // A fourth store changes the topology file, so a rolling update restarts the other pods while NOKV_JOIN is set.
  topology.stores.push({
    ...topology.stores[0],
    store_id: 4,
    addr: topology.stores[0].addr.replace('-1.', '-4.'),
  });
  await launch(await addPod(testbed, namespace, sets[0], 4), { NOKV_JOIN: 'true' });
  for (const pod of pods.toReversed()) {
    assert.equal(await pod.server.stop(), 0);
    await launch(pod, { NOKV_JOIN: 'true' });
  }
  await eventually(async () => assert.match(await nokv('doctor'), /4 stores/));
  assert.equal(await nokv('get', 'a'), 'kept');
}
