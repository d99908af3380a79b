package weights

import (
	"context"

	"convoy/data"
	"convoy/internal/evaluate/scoring"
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
// of an earlier release needs it, and only outside its run's folder.
func Export(path, format string, m *data.Manifest) (file []byte, notes []string, err error) {
	return ExportWith(context.Background(), path, format, ExportOptions{Manifest: m})
}

// ExportOptions supply information that the checkpoint of an earlier release lacks.
type ExportOptions struct {
	// Manifest describes the data that it was trained on; nil takes that from the run's folder.
	Manifest *data.Manifest
	// Thresholds are for a multi-label model: the logit above which each class is predicted, as
	// in the ledger. If they are nil and the file has none, the validation examples in the run's
	// folder choose them again.
	Thresholds []float32
}

// ExportWith is Export with options.
func ExportWith(ctx context.Context, path, format string, o ExportOptions) (file []byte, notes []string, err error) {
	var told notice.List
	m := o.Manifest
	t, err := scoring.Open(path)
	if err == nil && m != nil {
		err = t.SetManifest(*m)
		told.Add(t.NamingNote(*m))
	}
	if err != nil {
		return nil, nil, err
	}
	pool := kernels.NewPool(threads.Cores())
	defer pool.Close()
	t.SetThresholds(o.Thresholds)
	note, err := t.ChooseThresholds(ctx, pool, nil)
	if err != nil {
		return nil, nil, err
	}
	file, more, err := t.Export(format)
	told.Add(note)
	return file, append(told, more...).Lines(), err
}
