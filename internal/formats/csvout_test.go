package formats_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/formats/csvout"
)

func TestNamesStayText(t *testing.T) {
	for name, want := range map[string]string{
		"cat":           "cat,cat",
		"=1+1":          "./=1+1,'=1+1",
		"@SUM(A1)":      "./@SUM(A1),'@SUM(A1)",
		"+a":            "./+a,'+a",
		"-1":            "./-1,-1",
		"-1+A1":         "./-1+A1,'-1+A1",
		"\t=1":          "\"./\t=1\",\"'\t=1\"",
		"a;=1":          `"a;=1","a;=1"`,
		"a,\"b\"\nc":    `"a,""b""\nc","a,""b""\nc"`,
		"\x1b[2J\r\xff": `\x1b[2J\r\xff,\x1b[2J\r\xff`,
	} {
		var got strings.Builder
		if err := (&csvout.Writer{To: &got}).Row(csvout.Path(name), csvout.Text(name)); err != nil || got.String() != want+"\n" {
			t.Errorf("%q becomes %q, want %q: %v", name, &got, want, err)
		}
	}
}

func TestOnlyAFileBeyondASCIIIsMarked(t *testing.T) {
	long := strings.Repeat("0123456", 20_000)
	for name, mark := range map[string]string{"Mueller": "", "Müller": csvout.Mark} {
		f, err := os.Create(filepath.Join(t.TempDir(), "a.csv"))
		if err != nil {
			t.Fatal(err)
		}
		w := csvout.Writer{To: f}
		if err := errors.Join(w.Row(name), w.Row(long), w.MarkFile(f), f.Close()); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(f.Name()); string(got) != mark+name+"\n"+long+"\n" {
			t.Errorf("the file begins with %.20q and has %d bytes: %v", got, len(got), err)
		}
	}
}
