// Badger, without syncs or conflict detection.

package main

import (
	"errors"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

type badgerEngine struct{ db *badger.DB }

func openBadger(compresses bool) *badgerEngine {
	settings := badger.DefaultOptions(*directory).
		WithSyncWrites(false).WithLogger(nil).WithMetricsEnabled(false).
		WithMemTableSize(int64(*memtableMB) << 20).WithDetectConflicts(false).WithNumVersionsToKeep(1).
		WithValueThreshold(2048).WithIndexCacheSize(0).WithBlockCacheSize(int64(*cacheMB) << 20)
	if !compresses {
		// Badger is fastest without a block cache, because it then reads uncompressed blocks straight from its memory maps.
		settings = settings.WithCompression(options.None).WithBlockCacheSize(0)
	}
	db, err := badger.Open(settings)
	check(err)
	return &badgerEngine{db}
}

func (e *badgerEngine) Put(key, value []byte) error {
	txn := e.db.NewTransaction(true)
	defer txn.Discard()
	if err := txn.Set(key, value); err != nil {
		return err
	}
	return txn.Commit()
}

func (e *badgerEngine) Get(key, buffer []byte) ([]byte, error) {
	txn := e.db.NewTransaction(false)
	defer txn.Discard()
	item, err := txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(buffer)
}

func (e *badgerEngine) Scan(start []byte, count int, visit func(key, value []byte)) error {
	txn := e.db.NewTransaction(false)
	defer txn.Discard()
	it := txn.NewIterator(badger.IteratorOptions{PrefetchValues: false, PrefetchSize: count})
	defer it.Close()
	for it.Seek(start); it.Valid() && count > 0; it.Next() {
		item := it.Item()
		err := item.Value(func(value []byte) error {
			visit(item.Key(), value)
			return nil
		})
		if err != nil {
			return err
		}
		count--
	}
	return nil
}

func (e *badgerEngine) IsThrottled() bool {
	return e.db.Levels()[0].NumTables >= e.db.Opts().NumLevelZeroTablesStall
}

func (e *badgerEngine) IsBusy() bool { return false }

func (e *badgerEngine) Close() error { return e.db.Close() }
