package worker

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.uber.org/zap"

	"convoy/internal/system/platform"
)

// cacheWriteTestBytes is the size of the file that tests whether the disk cache is writable. It is small,
// because the output folder of a training run may be on the same disk.
const cacheWriteTestBytes = 64 << 10

// checkCacheWritable creates the cache folder with access for this user only, and writes a test file.
func checkCacheWritable(folder string) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, ".probe-*")
	if err != nil {
		return err
	}
	_, err = f.Write(bytes.Repeat([]byte{1}, cacheWriteTestBytes))
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// onCacheWriteResult sets or clears the warning that the disk cache is not writable. Without the cache, the
// worker downloads a dataset again for every job.
func (w *Worker) onCacheWriteResult(err error) {
	text := ""
	if err != nil {
		text = describeCacheError(w.cfg.CacheDir, err)
	}
	w.runInEventLoop(func() {
		if text == w.warnings.cacheWriteWarning {
			return
		}
		if text == "" {
			w.cfg.Log.Info("the cache can be written again", zap.String("path", w.cfg.CacheDir))
		} else {
			w.cfg.Log.Warn("this worker goes on without its cache", zap.String("path", w.cfg.CacheDir), zap.String("error", text))
		}
		w.warnings.cacheWriteWarning = text
		w.updateHeartbeatWarning()
	})
}

// activeWarnings holds the worker's current non-fatal problems, which its heartbeats report to the leader.
type activeWarnings struct {
	// cacheWriteWarning explains why the worker cannot write to its disk cache,
	// or is "".
	cacheWriteWarning string
	// datasetLocationWarning explains why the worker cannot read the dataset's
	// shared folder or S3 prefix, or is "".
	datasetLocationWarning string
}

// updateHeartbeatWarning passes the combined text of the active warnings to the state machine if it
// has changed.
func (w *Worker) updateHeartbeatWarning() {
	if text := truncateProblemText(strings.Trim(w.warnings.cacheWriteWarning+"; "+w.warnings.datasetLocationWarning, "; ")); text != w.machine.heartbeatWarning {
		w.handleEvent(WarningChanged{text})
	}
}

func describeCacheError(folder string, err error) string {
	var pathErr *fs.PathError
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("its cache %s may not be written by this user: name a folder of its own with --cache", folder)
	case platform.Full(err):
		return fmt.Sprintf("the disk of its cache %s is full: free some of it, or name another folder with --cache", folder)
	case errors.As(err, &pathErr):
		err = pathErr.Err
	}
	return fmt.Sprintf("its cache %s cannot be written (%v): name another folder with --cache", folder, err)
}
