package runs

import (
	"bytes"

	"convoy/internal/formats/jsonout"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
)

func Resumable(dir string) bool { return rundir.IsRun(dir) || rundir.IsSweep(dir) }

func WriteJSONFile(path string, v any) error {
	var b bytes.Buffer
	if err := jsonout.Write(&b, v); err != nil {
		return err
	}
	return WriteFile(path, b.Bytes())
}

// WriteFile replaces a small file. After a crash the file is old or new, never partial.
func WriteFile(path string, content []byte) error {
	return platform.WriteFile(path, content, 0o644)
}
