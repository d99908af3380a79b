package job

import (
	"fmt"
	"regexp"
)

// Layout says what the files of a data set mean. Empty fields are inferred from the files. Paths
// and patterns are relative to the set's folder, with slashes.
type Layout struct {
	// LabelPattern and GroupPattern are regular expressions. Their first group in parentheses finds
	// an image's label, or its group, in its path.
	LabelPattern, GroupPattern string
	// Exclude lists patterns of files and folders to leave out, with commas between them.
	Exclude string
	// These name the folder or the table that has the examples of a split.
	TrainFrom, ValFrom, TestFrom string
	// Encoding is that of tables and file names that are not Unicode, such as gbk.
	Encoding string
	// Intensity and Bands are the texts that ParseValues reads.
	Intensity, Bands string
	// Corrections names the table that amends the labels. "" uses those around the set, and TableNone none.
	Corrections string
}

// Values returns Intensity and Bands.
func (l Layout) Values() (Values, error) { return ParseValues(l.Intensity, l.Bands) }

// lineKey is a key that takes one line of text.
func lineKey(path string, field func(*File) *string, meaning string) key {
	return textKey(path, field, func(f *File) error {
		if s := *field(f); len(s) > maxPath || !printable(s) {
			return fmt.Errorf("%s %q: want one line of at most %d bytes", path, clip(s), maxPath)
		}
		return nil
	}, meaning)
}

// patternKey is a key that takes a regular expression with a group.
func patternKey(path string, field func(*File) *string, meaning string) key {
	k := lineKey(path, field, meaning)
	isLine := k.check
	k.kind, k.check = "regular expression", func(f *File) error {
		s := *field(f)
		if err := isLine(f); err != nil || s == "" {
			return err
		}
		if re, err := regexp.Compile(s); err != nil || re.NumSubexp() == 0 {
			return fmt.Errorf("%s %q: want a regular expression with the wanted part in parentheses, such as ([a-z]+)_", path, clip(s))
		}
		return nil
	}
	return k
}
