package job

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
)

// Labels are a job's tags and notes, not class labels. They are not part of the recipe, and may
// change at any time.
type Labels struct {
	Tags  []string `json:"tags"` // sorted, each once
	Notes string   `json:"notes"`
}

// These are the limits of Labels.
const (
	MaxTags      = 32   // replicas apply it, so a change needs a new version of the log
	maxTagLength = 64   // characters
	maxNotes     = 2000 // characters
)

var tagPattern = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.:/+-]*$`)

// Check returns an error if l breaks a limit.
func (l Labels) Check() error {
	if len(l.Tags) > MaxTags {
		return fmt.Errorf("%d tags: a job may have %d, so remove some", len(l.Tags), MaxTags)
	}
	for _, tag := range l.Tags {
		if utf8.RuneCountInString(tag) > maxTagLength || !tagPattern.MatchString(tag) {
			return fmt.Errorf("tag %q: want one word of at most %d letters and digits, which _ . : / + - may join, such as first-try", clip(tag), maxTagLength)
		}
	}
	if n := utf8.RuneCountInString(l.Notes); n > maxNotes {
		return fmt.Errorf("notes of %d characters: shorten them to %d", n, maxNotes)
	}
	if !utf8.ValidString(l.Notes) || strings.ContainsFunc(l.Notes, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }) {
		return fmt.Errorf("notes %q: want text in UTF-8 without control characters", clip(l.Notes))
	}
	return nil
}

// With returns a copy of l with tags added, then tags removed, and other notes unless notes is nil.
func (l Labels) With(add, remove []string, notes *string) Labels {
	tags := slices.DeleteFunc(slices.Concat(l.Tags, add), func(tag string) bool { return slices.Contains(remove, tag) })
	slices.Sort(tags)
	l.Tags = slices.Compact(tags)
	if notes != nil {
		l.Notes = *notes
	}
	return l
}

// setTags reads a list of tags, or one text with commas.
func setTags(f *File, n ast.Node) error {
	tags, wrong := namesOf(n)
	if wrong != nil {
		return fmt.Errorf("%s: want words such as [baseline, first-try]", describe("tags", wrong))
	}
	f.Labels.Tags = Labels{}.With(tags, nil, nil).Tags
	return nil
}

// setNotes reads a text, which may be a block of lines.
func setNotes(f *File, n ast.Node) error {
	switch text := n.(type) {
	case *ast.LiteralNode:
		f.Labels.Notes = strings.TrimSpace(text.Value.Value)
	case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		f.Labels.Notes = n.GetToken().Value
	default:
		return fmt.Errorf("%s: want text; if it is meant as text put it in quotes", describe("notes", n))
	}
	return nil
}

func (l Labels) write(line func(string, ...any)) {
	if len(l.Tags) > 0 {
		line("tags: %s", quotedList(l.Tags))
	}
	if l.Notes != "" {
		line("notes: %s", uncounted(quoted(l.Notes), maxItems/2))
	}
}
