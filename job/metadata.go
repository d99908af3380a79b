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

// Metadata is a job's tags and notes. They are not part of the recipe, and may change at any time.
type Metadata struct {
	Tags  []string `json:"tags"` // sorted, each once
	Notes string   `json:"notes"`
}

// These are the limits of Metadata.
const (
	MaxTags      = 32   // replicas apply it, so a change needs a new version of the log
	maxTagLength = 64   // characters
	maxNotes     = 2000 // characters
)

var tagPattern = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.:/+-]*$`)

// Check returns an error if m breaks a limit.
func (m Metadata) Check() error {
	if len(m.Tags) > MaxTags {
		return fmt.Errorf("%d tags: a job may have %d, so remove some", len(m.Tags), MaxTags)
	}
	for _, tag := range m.Tags {
		if utf8.RuneCountInString(tag) > maxTagLength || !tagPattern.MatchString(tag) {
			return fmt.Errorf("tag %q: want one word of at most %d letters and digits, which _ . : / + - may join, such as first-try", clip(tag), maxTagLength)
		}
	}
	if n := utf8.RuneCountInString(m.Notes); n > maxNotes {
		return fmt.Errorf("notes of %d characters: shorten them to %d", n, maxNotes)
	}
	if !utf8.ValidString(m.Notes) || strings.ContainsFunc(m.Notes, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }) {
		return fmt.Errorf("notes %q: want text in UTF-8 without control characters", clip(m.Notes))
	}
	return nil
}

// With returns a copy of m with tags added, then tags removed, and other notes unless notes is nil.
func (m Metadata) With(add, remove []string, notes *string) Metadata {
	tags := slices.DeleteFunc(slices.Concat(m.Tags, add), func(tag string) bool { return slices.Contains(remove, tag) })
	slices.Sort(tags)
	m.Tags = slices.Compact(tags)
	if notes != nil {
		m.Notes = *notes
	}
	return m
}

// setTags reads a list of tags, or one text with commas.
func setTags(f *File, n ast.Node) error {
	tags, wrong := namesOf(n)
	if wrong != nil {
		return fmt.Errorf("%s: want words such as [baseline, first-try]", describe("tags", wrong))
	}
	f.Labels.Tags = Metadata{}.With(tags, nil, nil).Tags
	return nil
}

// notesKey is the text key of the notes. It has no default to describe or compare.
func notesKey(path, meaning string) key {
	k := textKey(path, func(f *File) *string { return &f.Labels.Notes }, func(f *File) error { return Metadata{Notes: f.Labels.Notes}.Check() }, meaning)
	k.get, k.set = nil, setNotes
	return k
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
