// Pebble, with the durability of NoKV's `os` mode.
//
// With NoSync, Pebble acknowledges a write that is still in a buffer of the process. Writes therefore ask for a sync, on a file
// system whose syncs do nothing, so that an acknowledged write has reached the operating system.

package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	pebbleMemtables    = 4
	pebbleL0StopWrites = 12
)

type pebbleEngine struct{ db *pebble.DB }

func openPebble(compresses bool) *pebbleEngine {
	cache := pebble.NewCache(int64(*cacheMB) << 20)
	// The database takes a reference of its own.
	defer cache.Unref()
	settings := &pebble.Options{
		Cache:                       cache,
		FS:                          noSyncFS{vfs.Default},
		Logger:                      quietLogger{},
		FormatMajorVersion:          pebble.FormatNewest,
		MemTableSize:                uint64(*memtableMB) << 20,
		MemTableStopWritesThreshold: pebbleMemtables,
		L0StopWritesThreshold:       pebbleL0StopWrites,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 2 },
	}
	for i := range settings.Levels {
		settings.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		if !compresses {
			settings.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
		}
	}
	db, err := pebble.Open(*directory, settings)
	check(err)
	return &pebbleEngine{db}
}

func (e *pebbleEngine) Put(key, value []byte) error { return e.db.Set(key, value, pebble.Sync) }

func (e *pebbleEngine) Get(key, buffer []byte) ([]byte, error) {
	value, closer, err := e.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	buffer = append(buffer[:0], value...)
	return buffer, closer.Close()
}

func (e *pebbleEngine) Scan(start []byte, count int, visit func(key, value []byte)) error {
	it, err := e.db.NewIter(nil)
	if err != nil {
		return err
	}
	for ok := it.SeekGE(start); ok && count > 0; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		visit(it.Key(), value)
		count--
	}
	return it.Close()
}

func (e *pebbleEngine) IsThrottled() bool {
	metrics := e.db.Metrics()
	isMemoryFull := metrics.MemTable.Size >= pebbleMemtables*(uint64(*memtableMB)<<20)
	return isMemoryFull || metrics.Levels[0].Sublevels >= pebbleL0StopWrites
}

func (e *pebbleEngine) IsBusy() bool {
	metrics := e.db.Metrics()
	return metrics.Compact.NumInProgress > 0 || metrics.Flush.NumInProgress > 0
}

func (e *pebbleEngine) Close() error { return e.db.Close() }

type noSyncFS struct{ vfs.FS }

type noSyncFile struct{ vfs.File }

func (noSyncFile) Sync() error                { return nil }
func (noSyncFile) SyncData() error            { return nil }
func (noSyncFile) SyncTo(int64) (bool, error) { return true, nil }

func withoutSyncs(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return noSyncFile{file}, nil
}

func (f noSyncFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return withoutSyncs(f.FS.Create(name, category))
}

func (f noSyncFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, more ...vfs.OpenOption) (vfs.File, error) {
	return withoutSyncs(f.FS.OpenReadWrite(name, category, more...))
}

func (f noSyncFS) OpenDir(name string) (vfs.File, error) {
	return withoutSyncs(f.FS.OpenDir(name))
}

func (f noSyncFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return withoutSyncs(f.FS.ReuseForWrite(from, to, category))
}

// quietLogger reports only errors, and keeps standard output free for the results.
type quietLogger struct{}

func (quietLogger) Infof(string, ...any) {}

func (quietLogger) Errorf(format string, args ...any) {
	fmt.Fprintln(os.Stderr, fmt.Sprintf(format, args...))
}

func (quietLogger) Fatalf(format string, args ...any) {
	check(fmt.Errorf(format, args...))
}
