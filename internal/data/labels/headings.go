package labels

import (
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/sheet"
)

// These are words of headings.
var (
	labelWords = strings.Fields("label labels class classes category categories target targets tag tags")
	// subjectWords say what an image shows.
	subjectWords   = strings.Fields("dx diagnosis disease finding findings species breed choice emotion defect grade level kind truth gt")
	annotatorWords = strings.Fields("annotator rater labeler labeller worker reviewer")
	// originWords say where an image is from.
	originWords = append(strings.Fields("id uid patient subject lesion study user sex gender age site hospital camera device photographer"), annotatorWords...)
	// otherHeadings are the keys of columns that are not labels, unless the user says so.
	otherHeadings = strings.Fields(`id index idx unnamed indexlevel row no nr width height size url source license licence author
		date time timestamp fold kfold comment comments note notes description caption xmin xmax ymin ymax
		annotationid createdat updatedat leadtime`)
)

// stem returns a heading's key without a word such as id or name at its end.
func stem(heading string) string {
	key := sheet.Key(heading)
	for _, end := range []string{"ids", "id", "names", "name", "idx", "index", "str", "text"} {
		key = strings.TrimSuffix(key, end)
	}
	return key
}

// IsHeading reports whether a heading says that its column holds labels, as class_id and fine_label do.
func IsHeading(heading string) bool {
	key := stem(heading)
	return key == "y" || slices.ContainsFunc(labelWords, func(word string) bool { return strings.HasSuffix(key, word) })
}

// Declares reports whether a column says beyond doubt that it holds labels, which tags and y do not.
func Declares(c *sheet.Column) bool { return c.Named || rank(c) <= rankSomeLabel }

func isHeaded(c *sheet.Column) bool { return IsHeading(c.Heading) }

// hasWord reports whether a column's heading has one of these words.
func hasWord(c *sheet.Column, words []string) bool {
	own := strings.FieldsFunc(strings.ToLower(c.Heading), func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(append(own, stem(c.Heading)), func(word string) bool { return slices.Contains(words, word) })
}

// These say how surely a heading stands above the labels, the surest first.
const (
	rankLabel     = iota // label
	rankClass            // class, target
	rankSomeLabel        // fine_label
	rankSubject          // diagnosis
	rankSomeClass        // age_class, tags
	rankOther
	rankOrigin // patient_id
)

func rank(c *sheet.Column) int {
	switch key := stem(c.Heading); {
	case key == "label" || key == "labels":
		return rankLabel
	case slices.Contains(labelWords, key) && !strings.HasPrefix(key, "tag"):
		return rankClass
	case isHeaded(c) && strings.Contains(key, "label"):
		return rankSomeLabel
	case slices.Contains(subjectWords, key):
		return rankSubject
	case isHeaded(c):
		return rankSomeClass
	case hasWord(c, originWords):
		return rankOrigin
	}
	return rankOther
}
