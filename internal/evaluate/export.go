package evaluate

import (
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/hub"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
)

// An ExportFormat says what Export writes.
type ExportFormat struct {
	// Name is scoring.ONNX or scoring.Safetensors for a file. For a folder it is one of hub.Libraries, or "" for the
	// library that suits the network.
	Name          string
	Folder        bool
	Preprocessing bool // the ONNX graph takes the pixels of an image
}

// An Exported is a model for other programs. It has either a File or a Folder.
type Exported struct {
	File   []byte
	Folder *hub.ExportedFolder
	Format string // like ExportFormat.Name, but never ""
	Notes  notice.List
}

// Export converts a network, and records its cautions in the result. Before that, call Model.CheckDeployable,
// Evaluator.ReachAim and Evaluator.FindThresholds.
func Export(t *scoring.Network, format ExportFormat, found []cautions.Caution) (x Exported, err error) {
	runmodel.RecordCautions(t, found)
	switch x.Format = format.Name; {
	case format.Folder:
		if x.Folder, err = hub.Export(t, format.Name); err == nil {
			x.Format, x.Notes = x.Folder.Library, x.Folder.Notes
		}
	case format.Preprocessing:
		x.File, x.Notes, err = t.ExportWithPreprocessing()
	default:
		x.File, x.Notes, err = t.Export(format.Name)
	}
	return x, failure.Usage(err)
}

// Bytes returns the size of the file, or that of all files in the folder.
func (x Exported) Bytes() int {
	size := len(x.File)
	if x.Folder != nil {
		for _, content := range x.Folder.Files {
			size += len(content)
		}
	}
	return size
}
