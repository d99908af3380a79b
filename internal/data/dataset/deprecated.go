package dataset

import "strings"

// notePhrases has, for some reasons, a part of the reader's note that tells of the same images.
var notePhrases = map[string]string{
	NoRow:        " without a row ",
	NoLabel:      "rows without a label are left out",
	NoMatch:      "--label-pattern does not match",
	NoClass:      " beside the folders of classes ",
	UnreadFormat: " not read (",
	MissingFile:  " but without a file (",
	Unreadable:   " that cannot be read (",
}

// Repeats reports whether one of a set's notes tells of the same images. Programs reach it through data.Set.
//
// Deprecated: the cautions of a result say what is left out.
func (l LeftOut) Repeats(note string) bool {
	part := notePhrases[l.Reason]
	if IsPart(l.Reason) {
		part = l.loss().String()
	}
	return part != "" && strings.Contains(note, part)
}
