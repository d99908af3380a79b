package core

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// This file finds the new images of TrainedGroups in a later data set, by the groups' names.

// NoticeMaybeTrained names the cautions which say that Convoy cannot tell whether images depend on the training.
const NoticeMaybeTrained = "unknown_training"

var (
	// personal matches the headings and names of groups that mean the same in another data set.
	personal = regexp.MustCompile(`(?i)patient|subject|participant|person|lesion`)
	// fileWord matches what cameras and programs write before a counter.
	fileWord = regexp.MustCompile(`^(?:im|img|image|pic|picture|photo|dsc[fn]?|file|frame|sample|scan|tile|train|test)$`)
	idEnding = regexp.MustCompile(`(?:id|no|nr|number)$`)
)

// lettersOf returns the letters of s in lower case.
func lettersOf(s string) string {
	return strings.ToLower(strings.Join(strings.FieldsFunc(s, func(r rune) bool { return !unicode.IsLetter(r) }), ""))
}

// plainHeading returns the same for patient_id, Patient ID and PatientNr.
func plainHeading(heading string) string {
	words := strings.FieldsFunc(strings.ToLower(heading), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return idEnding.ReplaceAllString(strings.Join(words, ""), "")
}

// sameSource reports whether g has the pattern or the column of t.
func (t trainedGrouping) sameSource(g split.Grouping) bool {
	if t.Pattern != "" || g.Pattern != "" {
		return t.Pattern == g.Pattern
	}
	return t.Column != "" && plainHeading(t.Column) == plainHeading(g.Column)
}

// identifies reports whether a name that g finds for a file, and that t has too, surely means the same group.
func (t trainedGrouping) identifies(g split.Grouping, name, file string) bool {
	word := lettersOf(name)
	switch {
	case g.Named(), !t.Detected && t.sameSource(g), personal.MatchString(t.Column) && personal.MatchString(g.Column):
		return true
	case g.Column != "":
		return word != "" || !t.Counted && t.sameSource(g)
	case strings.Contains(name, "/"): // the names restart in each folder
		return false
	case personal.MatchString(name):
		return true
	}
	namesFile := name == strings.TrimSuffix(path.Base(file), path.Ext(file)) && !g.Given
	namesClass := slices.ContainsFunc(strings.Split(path.Dir(file), "/"), func(folder string) bool { return folder != name && lettersOf(folder) == word })
	return word != "" && !fileWord.MatchString(word) && !namesFile && !namesClass
}

// sourcesFor returns where the names of t may be in s, whose own groups are given. The pattern or the column of t
// applies even if s shows no groups, as with one image of each patient.
func (s *Set) sourcesFor(t trainedGrouping, own []split.Grouping) []split.Grouping {
	own = lists.Where(lists.Map(own, s.withNames), func(g split.Grouping) bool { return g.Of != nil })
	if same := lists.Where(own, t.sameSource); len(same) > 0 {
		return same
	} else if s.ungrouped {
		return own
	}
	columns := lists.Map(s.columns, func(a dataset.Attribute) split.Grouping { return split.Grouping{Column: a.Name, Of: a.Of} })
	same := lists.Where(lists.Map(append(columns, split.Grouping{Pattern: t.Pattern}), s.withNames), func(g split.Grouping) bool { return g.Of != nil && t.sameSource(g) })
	if t.Column != "" && len(same) > 0 {
		return same
	}
	return append(same, own...) // a pattern may not fit these paths
}

// AfterGroups returns a copy of a set that comes from After, in which the new images of trained groups count
// like trained images. They can then only train. See also GroupDoubts.
func AfterGroups(s *Set, trained TrainedGroups) *Set {
	if len(trained) == 0 || s.roles == nil || s.rules.First() {
		return s
	}
	after, own := *s, s.groupings
	after.uncorrected = s.uncorrected.then(func(_ context.Context, u *Set) (*Set, error) { return AfterGroups(u, trained), nil })
	if s.findGroups != nil {
		own, _ = s.findGroups()
	}
	own = lists.Where(own, func(g split.Grouping) bool { return g.Given && g.Column != dataset.Rows })
	files, _ := Labelled(s).allFiles() // without them, no group has a name
	roles := slices.Concat(s.roles[Train], s.roles[Val], s.roles[Test])
	if len(files) != len(roles) {
		return s
	}
	var unsure []namesakes
	var unknown notice.Notice
	for _, t := range trained {
		sources := s.sourcesFor(t, own)
		if t.Names == nil || len(sources) == 0 {
			if (len(own) > 0 || t.Column != "" && len(sources) > 0) && t.lacksImages(roles) {
				unknown = unknownGroups
			}
			continue
		}
		for _, g := range sources {
			unsure = append(unsure, t.relate(g, files, roles))
		}
	}
	after.roles, after.groupDoubt = map[string][]split.Role{}, notice.Notice{}
	for at, role := range roles {
		name, _ := Labelled(s).Manifest.counts().Locate(at)
		after.roles[name] = append(after.roles[name], role)
	}
	for _, n := range unsure {
		after.groupDoubt = cmp.Or(after.groupDoubt, n.caution(files, roles))
	}
	if slices.Contains(roles, split.Unused) {
		after.groupDoubt = cmp.Or(after.groupDoubt, unknown)
	}
	after.countTrained()
	return &after
}

// lacksImages reports whether over 1 % of the trained images are missing from a set. Otherwise they show its trained groups.
func (t trainedGrouping) lacksImages(roles []split.Role) bool {
	return 100*len(lists.Where(roles, func(r split.Role) bool { return r == split.Trained })) < 99*t.Images
}

var unknownGroups = notice.Cautionf(NoticeMaybeTrained, "the earlier run had groups, such as patients, whose names cannot be compared with these. "+
	"Convoy cannot tell whether the groups of these images have trained its model, so the figures may be optimistic").
	Advise("add that run's images to the data set, or say with `--group-column none` that there are no groups")

// namesakes are new examples whose groups have the names of trained ones, but may be others.
type namesakes struct {
	by split.Grouping
	at []int // among the examples of all splits
}

// relate marks the new examples that g puts in a group of t as related, and returns those for which that is not sure.
func (t trainedGrouping) relate(g split.Grouping, files []string, roles []split.Role) namesakes {
	unsure, names, hasTrainedImage := namesakes{by: g}, lists.Map(files, g.Of), map[string]bool{}
	for at, name := range names {
		hasTrainedImage[name] = hasTrainedImage[name] || roles[at] == split.Trained
	}
	for at, name := range names {
		if name == "" || roles[at] != split.Unused {
			continue
		}
		switch _, found := slices.BinarySearch(t.Names, hashOfName(name)); {
		case !found:
		case t.identifies(g, name, files[at]), g.Given && hasTrainedImage[name]:
			roles[at] = split.Related
		default:
			unsure.at = append(unsure.at, at)
		}
	}
	return unsure
}

// caution returns the zero value if all namesakes have turned out to be related.
func (n namesakes) caution(files []string, roles []split.Role) notice.Notice {
	left := lists.Where(n.at, func(at int) bool { return roles[at] == split.Unused })
	if len(left) == 0 {
		return notice.Notice{}
	}
	file := files[left[0]]
	return notice.Cautionf(NoticeMaybeTrained, "by %s, the groups of %s have the names of trained groups, such as %s for %s. "+
		"Convoy cannot tell whether they are the same, so the figures may be optimistic",
		n.by.Source(), text.NumberOf(len(left), "new image"), printable.Text(n.by.Of(file)), printable.Text(file)).
		Advise("if they are, add `%s`, and otherwise `--group-column none`", n.by.Flag())
}

// IsRelated reports whether AfterGroups has found a new example in a trained group.
func IsRelated(s *Set, name string, i int) bool {
	return i < len(s.roles[name]) && s.roles[name][i] == split.Related
}

// GroupDoubts returns a caution if AfterGroups cannot tell for some new examples whether their groups have trained.
func GroupDoubts(s *Set) (doubts notice.List) {
	doubts.Add(s.groupDoubt)
	return doubts
}
