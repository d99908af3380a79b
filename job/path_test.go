package job

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
)

func TestAnyPathAndNoteReadsBack(t *testing.T) {
	pieces := []string{"a", " ", "- ", "? ", "[", "{", "!", "&", "#", ": ", `"`, "'", `\`, "$", "“", "\u00a0", "\u202e", "\u2028", "\ufeff", "\ufffd", "\uef80", "\U000e0001", "😀"}
	of := func(more ...string) *rapid.Generator[string] {
		return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(append(more, pieces...)), 0, 200), func(s []string) string { return strings.Join(s, "") })
	}
	path := of("\n", "\r", "\t", "\x1b", "\a", "\x7f", "\u0085", "\u009b", "\xff", "\xc3")
	property.Check(t, func(t *rapid.T) {
		f, err := Parse([]byte("model: lenet\ndata: mine\n"), "x.yaml")
		if err != nil {
			t.Fatal(err)
		}
		f.Data.Dir, f.Weights.From = "/"+path.Draw(t, "dir"), "/"+path.Draw(t, "weights")
		f.Labels.Notes = of("\n", "\t").Draw(t, "notes")
		text := string(f.YAML())
		got, err := Parse([]byte(text), "x.yaml")
		if err != nil || got.Data != f.Data || got.Weights.From != f.Weights.From || got.Labels.Notes != f.Labels.Notes {
			t.Fatalf("read %q, %q, %q (%v) from\n%s", got.Data.Dir, got.Weights.From, got.Labels.Notes, err, text)
		}
		if strings.ContainsAny(text, "\r\t\x1b\a\x7f\u0085\u009b\u202e\u2028\ufeff") {
			t.Fatalf("the file acts on a terminal: %q", text)
		}
	})
}

func TestMistakesInPaths(t *testing.T) {
	for line, want := range map[string]string{
		`dir: "data\train"`: "a backslash starts an escape sequence",
		"dir: B\xfccher":    "save the job file as UTF-8",
		`dir: "/a\0"`:       "none of them 0",
	} {
		if _, err := Parse([]byte("model: lenet\ndata:\n  "+line+"\n"), "x.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", line, err, want)
		}
	}
}
