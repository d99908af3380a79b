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
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
)

// restoreFolder is the coordinator's data folder into which a backup is unpacked. If dir is "", the backup
// is only being verified, and all data is discarded.
type restoreFolder struct {
	dir           string
	openLedgerJob string // the ID of the job whose ledger file is open, or "" if none is open
	openLedger    *ledger.Ledger
}

func (f *restoreFolder) writeFile(name string, from io.Reader) error {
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
	return errors.Join(err, platform.ExplainSync(file.Sync()), file.Close())
}

func (f *restoreFolder) appendLedgerRows(job string, chain digest.Sum, rows []*api.LedgerRow) error {
	if f.dir == "" {
		return nil
	}
	if f.openLedgerJob != job {
		dir := rundir.Job(f.dir, job)
		if err := errors.Join(f.closeLedger(), os.MkdirAll(dir, 0o700)); err != nil {
			return err
		}
		opened, err := ledger.Open(rundir.Ledger(dir), chain)
		if err != nil {
			return err
		}
		f.openLedgerJob, f.openLedger = job, opened
	}
	return f.openLedger.Append(rows...)
}

func (f *restoreFolder) closeLedger() error {
	if f.openLedgerJob == "" {
		return nil
	}
	f.openLedgerJob = ""
	return errors.Join(f.openLedger.Sync(), f.openLedger.Close())
}

// pruneAndSync removes the unpacked jobs, checkpoints and dataset files that are not listed in jobsToKeep and
// filesToKeep. It also syncs the remaining folders to disk.
func (f *restoreFolder) pruneAndSync(jobsToKeep map[string]bool, filesToKeep map[string]digest.Sum) error {
	if f.dir == "" {
		return nil
	}
	return fs.WalkDir(os.DirFS(f.dir), ".", func(name string, e fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		_, needed := filesToKeep[name]
		switch full := filepath.Join(f.dir, name); {
		case top != rundir.Jobs && top != rundir.Data:
		case err != nil:
			return err
		case path.Dir(name) == rundir.Jobs && !jobsToKeep[e.Name()]:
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
