package cli

import (
	"bytes"
	"errors"
	"testing"

	"convoy/internal/system/failure"
)

// Names that an error repeats do not act on the terminal.
func TestExitIsHarmless(t *testing.T) {
	var stderr bytes.Buffer
	code := Exit("coordinator", &stderr, failure.Usage(errors.New("\x1b]0;x\a\u009b31m 猫\x80\r\tis gone\nand more")))
	if want := "coordinator: \\x1b]0;x\\a\\u009b31m 猫\\x80\\r\\tis gone\\nand more\n"; code != 2 || stderr.String() != want {
		t.Errorf("exit code %d, %q, want %q", code, stderr.String(), want)
	}
}
