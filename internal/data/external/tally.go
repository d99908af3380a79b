package external

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// A Tally counts files, so that a command speaks of converters once. The zero value is empty.
type Tally struct {
	read    [endOfPrograms]int
	missing []lack
}

// A lack is the files of a format without a converter.
type lack struct {
	Missing
	files int
	first string
}

// Add counts a file that a program has read, or whose error is a Missing, which it then reports. It ignores other files.
func (t *Tally) Add(name string, by Program, err error) (missing bool) {
	m, missing := errors.AsType[Missing](err)
	if missing {
		i := slices.IndexFunc(t.missing, func(l lack) bool { return l.Missing == m })
		if i < 0 {
			i, t.missing = len(t.missing), append(t.missing, lack{Missing: m, first: name})
		}
		t.missing[i].files++
	} else if err == nil {
		t.read[by]++
	}
	return missing
}

// Note says which converter has read how many files. It has no text if none has.
func (t *Tally) Note() notice.Notice {
	var parts []string
	for p := magick; p < endOfPrograms; p++ {
		if t.read[p] > 0 {
			parts = append(parts, fmt.Sprintf("%v read %s", p, text.NumberOf(t.read[p], "file")))
		}
	}
	if parts == nil {
		return notice.Notice{}
	}
	return notice.Notef("converters", "%s: another converter may give slightly different pixels", strings.Join(parts, ", "))
}

// Missing returns an error that says for each format what to install, or nil.
func (t *Tally) Missing() error {
	if t.missing == nil {
		return nil
	}
	return errors.New(strings.Join(lists.Map(t.missing, func(l lack) string {
		files := text.If(l.files > 1, fmt.Sprintf("%d files, such as ", l.files)) + l.first
		return fmt.Sprintf("%v (%s): %s", l.Missing, files, l.remedy(packageManager()))
	}), "; "))
}
