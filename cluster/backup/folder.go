package backup

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"convoy/api"
	"convoy/cluster/ledger"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
)

// folder is the data folder that a backup is unpacked into. Without dir it discards everything.
type folder struct {
	dir    string
	job    string // whose ledger is open
	ledger *ledger.Ledger
}

func (f *folder) write(name string, from io.Reader) error {
	if f.dir == "" {
		_, err := io.Copy(io.Discard, from)
		return err
	}
	name = filepath.Join(f.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Sync(), file.Close())
}

func (f *folder) append(job string, chain digest.Sum, rows []*api.LedgerRow) error {
	if f.dir == "" {
		return nil
	}
	if f.job != job {
		dir := rundir.Job(f.dir, job)
		if err := errors.Join(f.closeLedger(), os.MkdirAll(dir, 0o700)); err != nil {
			return err
		}
		opened, err := ledger.Open(rundir.Ledger(dir), chain)
		if err != nil {
			return err
		}
		f.job, f.ledger = job, opened
	}
	return f.ledger.Append(rows...)
}

func (f *folder) closeLedger() error {
	if f.job == "" {
		return nil
	}
	f.job = ""
	return errors.Join(f.ledger.Sync(), f.ledger.Close())
}

// keep removes other jobs, checkpoints and sets than the given ones, and syncs the folders.
func (f *folder) keep(jobs map[string]bool, files map[string]digest.Sum) error {
	if f.dir == "" {
		return nil
	}
	return fs.WalkDir(os.DirFS(f.dir), ".", func(name string, e fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		_, needed := files[name]
		switch full := filepath.Join(f.dir, name); {
		case top != rundir.Jobs && top != rundir.Data:
		case err != nil:
			return err
		case path.Dir(name) == rundir.Jobs && !jobs[e.Name()]:
			if err := os.RemoveAll(full); err != nil {
				return err
			}
			return fs.SkipDir
		case e.IsDir():
			return platform.SyncFolder(full)
		case !needed && (top == rundir.Data || path.Ext(name) == ".safetensors"):
			return os.Remove(full)
		}
		return nil
	})
}
