package platform

import (
	"bytes"
	"encoding/json"

	"convoy/internal/system/bounded"
)

// ReadJSON decodes a small file. It skips the byte order mark that editors on Windows add.
func ReadJSON(path string, into any) error {
	text, err := bounded.ReadFile(path, bounded.Large())
	if err != nil {
		return err
	}
	return json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), into)
}
