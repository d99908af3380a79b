package weights

import (
	"context"
	"fmt"
	"os"

	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/modelfile"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// The formats of Export.
const (
	ONNX        = scoring.ONNX
	Safetensors = scoring.Safetensors
)

// Export returns the network of a run's folder, a checkpoint or an export as a file for other
// programs, and notes for the user. m describes the data that it was trained on. Only the checkpoint
// of an earlier release needs it, and only outside its run's folder. A run must have finished, and its export
// includes its calibration.
func Export(path, format string, m *data.Manifest) (file []byte, notes []string, err error) {
	var told notice.List
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		dir := path
		if path, err = modelfile.FinishedModel(dir); err != nil {
			return nil, nil, fmt.Errorf("run %s: %w", dir, err)
		}
	}
	t, err := scoring.Open(path)
	if err == nil && t.AwaitsThreshold() {
		err = fmt.Errorf("model %s: %w", path, modelfile.ErrAwaitsThreshold)
	}
	if err == nil && m != nil {
		err = t.SetManifest(*m)
		told.Add(t.NamingNote(*m))
	}
	if err != nil {
		return nil, nil, err
	}
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	note, err := t.ChooseThresholds(context.Background(), pool, nil)
	if err != nil {
		return nil, nil, err
	}
	file, more, err := t.Export(format)
	told.Add(note)
	return file, append(told, more...).Lines(), err
}
