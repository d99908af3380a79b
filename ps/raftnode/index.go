package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/rogpeppe/go-internal/robustio"
	"go.etcd.io/bbolt"

	"convoy/internal/system/platform"
)

// createMetaDB creates an empty index for raft-wal in dir. The file gets its name once it is
// complete, so that a crash leaves either no index or a good one. raft-wal would do the same,
// but then flushes the folder, which Windows refuses.
func createMetaDB(dir string) error {
	path := filepath.Join(dir, metadb.FileName)
	temp := path + ".tmp"
	if err := os.RemoveAll(temp); err != nil { // left by a crash
		return err
	}
	db, err := bbolt.Open(temp, 0o600, nil)
	if err != nil {
		return fmt.Errorf("make %s: %w", path, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, meta := tx.CreateBucket([]byte(metadb.MetaBucket))
		_, stable := tx.CreateBucket([]byte(metadb.StableBucket))
		return errors.Join(meta, stable)
	})
	if err = platform.Commit(db, temp, err, func() error { return robustio.Rename(temp, path) }); err != nil {
		return fmt.Errorf("make %s: %w", path, err)
	}
	return platform.SyncFolder(dir)
}
