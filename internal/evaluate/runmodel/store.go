package runmodel

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/system/platform"
)

// Store makes a network's calibration that of the run or the sweep in dir, and returns the size of the calibrated
// file in dir. Each model file with the network's weights gets its card, so that a copy of that file answers as the
// run does. The states and their digests do not change.
//
// The calibrated files come last. They take precedence, so an interrupted call leaves the run's name with the old
// calibration or with the new one.
func Store(dir string, t *scoring.Network) (bytes int, _ error) {
	c, err := t.Card()
	if err != nil {
		return 0, err
	}
	export, _, err := t.ExportCalibrated(scoring.Safetensors)
	if err != nil {
		return 0, err
	}
	source, err := os.Stat(t.File)
	if err != nil {
		return 0, err
	}
	mode := source.Mode().Perm() | 0o200 // the card has features of the training images
	calibrated := []string{filepath.Join(dir, rundir.Calibrated)}
	for _, folder := range rundir.FoldersSharingModels(dir) {
		for _, path := range rundir.Models(folder) {
			if err := storeIn(path, t, c, mode); err != nil {
				return 0, err
			}
		}
		if path := filepath.Join(folder, rundir.Calibrated); folder != dir && modelfile.IsCalibrationOf(path, t.Digest) {
			calibrated = append(calibrated, path)
		}
	}
	for _, path := range calibrated {
		if err := platform.WriteFile(path, export, mode); err != nil {
			return 0, err
		}
	}
	return len(export), nil
}

// StoreAgain gives the model files that a run has just written the calibration in its calibrated file, if that
// is for their weights.
func StoreAgain(dir string) error {
	for _, path := range rundir.Models(dir) {
		if err := keepCalibration(path); err != nil {
			return err
		}
	}
	return nil
}

// storeIn gives a run's model file the card c if it has t's weights. If it has others, it gets the card of the
// calibrated file that is about to be replaced, in case only that file has its calibration.
func storeIn(path string, t *scoring.Network, c *card.Card, mode fs.FileMode) error {
	if about, err := statefile.About(path); err == nil && about.Digest == t.Digest {
		return CopyWithCard(path, path, c, mode)
	}
	return keepCalibration(path)
}

// keepCalibration copies the card of a run's calibrated file into one of its model files, if it belongs to that
// file's weights and the file lacks it.
func keepCalibration(path string) error {
	about, errAbout := statefile.About(path)
	info, errStat := os.Stat(path)
	if errAbout != nil || errStat != nil || about.Card != nil && about.Card.IsCalibrated() {
		return nil // the commands that read a damaged file say what is wrong
	}
	if c, _ := modelfile.FindCalibration(path, about.Digest); c != nil {
		return CopyWithCard(path, path, c, info.Mode().Perm())
	}
	return nil
}

// CopyWithCard is statefile.CopyWithCard for paths, which may be the same. It replaces the file atomically, so any
// other name of that file keeps the old content.
func CopyWithCard(to, from string, c *card.Card, mode fs.FileMode) error {
	return platform.Replace(to, mode, func(copied *os.File) error {
		_, err := statefile.WithFile(from, func(f io.ReaderAt, size int64) (any, error) {
			return nil, statefile.CopyWithCard(copied, f, size, c)
		})
		return err
	})
}
