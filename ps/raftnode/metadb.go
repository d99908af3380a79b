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

// createMetaDB creates raft-wal's empty metadata database in dir. It writes a
// temporary file and renames it, so that a crash leaves either no database or a
// valid one. raft-wal would do the same, but would then fsync the folder, which
// fails on Windows and on some network shares.
func createMetaDB(dir string) error {
	path := filepath.Join(dir, metadb.FileName)
	temp := path + ".tmp"
	if err := os.RemoveAll(temp); err != nil { // A crash may have left the temporary file behind.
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
