package platform

import (
	"bytes"
	"encoding/json"
	"os"
)

// ReadJSON decodes a small file. It skips the byte order mark that editors on Windows add.
func ReadJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), into)
}
