package imagefile

import (
	"strings"
	"testing"
)

// This package's tests do not link the reader.
func TestDICOMNeedsItsReader(t *testing.T) {
	_, err := Decode([]byte(strings.Repeat("\x00", 128)+"DICM"), Options{})
	if err == nil || !strings.Contains(err.Error(), `import _ "convoy/data/dicom"`) {
		t.Error(err)
	}
}
