package commands

import (
	"os"
	"strings"
	"testing"
)

func TestCheckNamesTheFlagThatReadsIntactFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	writeShades(t, "set", 12)
	must(t, os.WriteFile("set/dark/deep.pgm", []byte("P5 28 28 65535\n"+strings.Repeat("\x01\x02\x30\x04", 14*28)), 0o644))
	const remedy = "remedy: for the images with more than 8 bits, add --intensity"
	if printed := wantAll(t, 1, "data check set", remedy); strings.Contains(printed, "repair") {
		t.Errorf("no file is damaged:\n%s", printed)
	}
	must(t, os.WriteFile("set/dark/cut.pgm", []byte("P5 28 28 255\n1"), 0o644))
	wantAll(t, 1, "data check set", remedy, "; repair or remove any others")
}
