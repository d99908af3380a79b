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

// probeBytes is how much is written to test the cache: little, because a run's folder may
// be on the same disk.
const probeBytes = 64 << 10

// tryCache creates the folder of the cache, for this user only, and finds out whether it
// can be written.
func tryCache(folder string) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, ".probe-*")
	if err != nil {
		return err
	}
	_, err = f.Write(bytes.Repeat([]byte{1}, probeBytes))
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// cached notes whether a write to the cache succeeded. Without the cache the worker
// fetches data sets over the network each time.
func (w *Worker) cached(err error) {
	text := ""
	if err != nil {
		text = cacheTrouble(w.cfg.Cache, err)
	}
	w.call(func() {
		if text == w.warnings.cache {
			return
		}
		if text == "" {
			w.cfg.Log.Info("the cache can be written again", zap.String("path", w.cfg.Cache))
		} else {
			w.cfg.Log.Warn("this worker goes on without its cache", zap.String("path", w.cfg.Cache), zap.String("error", text))
		}
		w.warnings.cache = text
		w.warn()
	})
}

// warnings are a worker's problems that do not keep it from working.
type warnings struct{ cache, place string }

// warn tells the machine of a change in the warnings.
func (w *Worker) warn() {
	if text := cut(strings.Trim(w.warnings.cache+"; "+w.warnings.place, "; ")); text != w.machine.warning {
		w.step(Warned{text})
	}
}

func cacheTrouble(folder string, err error) string {
	var at *fs.PathError
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("its cache %s may not be written by this user: name a folder of its own with --cache", folder)
	case platform.Full(err):
		return fmt.Sprintf("the disk of its cache %s is full: free some of it, or name another folder with --cache", folder)
	case errors.As(err, &at):
		err = at.Err
	}
	return fmt.Sprintf("its cache %s cannot be written (%v): name another folder with --cache", folder, err)
}
