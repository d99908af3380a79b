package runs

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"convoy/checkpoint"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/rundir"
	"convoy/internal/modelfile"
	"convoy/internal/system/platform"
)

// IsFile reports whether a path is that of a regular file.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// CalibratedFile returns the path of the calibrated export of a run's newest or best checkpoint, or "".
// It reads only headers.
func CalibratedFile(ctx context.Context, run Run, best bool) string {
	if _, local := run.(*folder); !local { // its checkpoint would be a download
		return ""
	}
	path, err := run.Model(ctx, best)
	if err != nil {
		return ""
	}
	about, err := checkpoint.About(path)
	if err != nil {
		return ""
	}
	_, found := modelfile.FindCalibration(path, about.Digest)
	return found.CalibratedFile
}

// CalibrateArgs returns the arguments of the command that calibrates the model with a name, perhaps with --best.
func CalibrateArgs(name string, best bool) []string {
	args := []string{"model", "calibrate", platform.Operand(name)}
	if best {
		args = append(args, "--best")
	}
	if !IsFolder(name) {
		stem := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(name), ".safetensors"), ".onnx")
		args = append(args, "--out", platform.Operand(stem+"-"+rundir.Calibrated))
	}
	return args
}

// namingRun returns cautions whose advice calibrates the folder of a run, or a cluster's job.
func namingRun(found []cautions.Caution, id string) []cautions.Caution {
	return cautions.WithCalibration(found, CalibrateArgs(id, false))
}
