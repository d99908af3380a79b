package text_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"convoy/internal/text/printable"
)

const name = "a\x1b[2J\n\r\u202e\u009b\x7f\xff\U000e0001\u3000ä日👩\u200d🔬"

func TestPrintableEscapes(t *testing.T) {
	for got, want := range map[string]string{
		printable.Text(name):                        `a\x1b[2J\n\r\u202e\u009b\x7f\xff\U000e0001\u3000` + "ä日👩\u200d🔬",
		printable.Lines(name):                       `a\x1b[2J` + "\n" + `\r\u202e\u009b\x7f\xff\U000e0001` + "\u3000ä日👩\u200d🔬",
		printable.Sprintf("%s\n%d", "a\nb", 3):      `a\nb` + "\n3",
		printable.Sprintf("%v", errors.New("c\nd")): `c\nd`,
	} {
		if got != want || printable.Lines(got) != got {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestJSONKeepsValues(t *testing.T) {
	encoded, err := json.Marshal(name)
	if err != nil {
		t.Fatal(err)
	}
	safe := printable.JSON(string(encoded))
	var before, after string
	if err := errors.Join(json.Unmarshal(encoded, &before), json.Unmarshal([]byte(safe), &after)); err != nil || after != before || printable.Lines(safe) != safe {
		t.Errorf("%q is read as %q, want %q: %v", safe, after, before, err)
	}
}

func TestOnlyJoinStartsALine(t *testing.T) {
	open := &fs.PathError{Op: "open", Path: "a\nb", Err: fs.ErrNotExist}
	err := fmt.Errorf("run %s: %w: try\nagain", "c\nd", errors.Join(open, errors.New("second")))
	if got, want := printable.Error(err), `run c\nd: open a\nb: file does not exist`+"\n"+`second: try\nagain`; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
