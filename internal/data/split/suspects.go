package split

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// These are the bounds of "many values, each on a few rows".
const (
	manyGroups   = 8
	fewestGroups = 4   // are enough beside other evidence
	tinyGroup    = 10  // fewer rows than this are not a class
	largeGroup   = 100 // rows
)

// A suspect is a grouping that the set seems to have.
type suspect struct {
	Grouping
	tally
	named bool // by one of sources
}

// suspects returns the columns, and the parts of the paths, that look like groups.
func suspects(set dataset.Set) (groupings []Grouping) {
	files := AllFiles(set)
	if len(files) == 0 {
		return nil
	}
	labels := asClasses(set)
	var found []suspect
	for _, a := range set.Attributes {
		t := tallyOf(labels, func(row int) string { return a.Of(files[row]) })
		t.halves = !set.Targets.Kind.Has(target.Classes)
		cases := a.Cases && t.shared > 0 // other columns may only describe them
		if named := t.named(a.Name); named || cases || t.columnOfGroups() {
			found = append(found, suspect{Grouping{Column: a.Name, Of: a.Of, OfOther: a.OfOther}, t, named})
		}
	}
	found = append(found, paths{files, labels, set.Train.Len(), numbersOf(set)}.suspects()...)
	if found == nil {
		return nil
	}
	finest := slices.MaxFunc(found, func(a, b suspect) int { return cmp.Compare(len(a.sizes), len(b.sizes)) })
	for _, s := range found {
		if s.named || s.Column == "" || s.Column == finest.Column || !s.describes(finest.tally) {
			groupings = append(groupings, s.Grouping)
		}
	}
	return groupings
}

// patientHeading matches the headings that leave no doubt, and patientInPath such parts of a path.
var (
	patientHeading = regexp.MustCompile(`(?i)^(?:patient|participant)[^a-z]*(?:id|no|nr|number|name)?$|^subject[^a-z]*id$`)
	patientInPath  = Grouping{Pattern: `((?i:patient|participant)[-_ ]?[0-9]+)`}
)

// PatientColumns returns the columns whose headings say that they name patients.
func PatientColumns(columns []dataset.Attribute) (named []Grouping) {
	for _, a := range columns {
		if patientHeading.MatchString(a.Name) {
			named = append(named, Grouping{Column: a.Name, Of: a.Of, OfOther: a.OfOther})
		}
	}
	return named
}

// fewPatients returns the patients that suspects misses, because they are too few for its statistics or because
// each is a whole class. It looks only if no other groups were found.
func fewPatients(set dataset.Set, found []Grouping) []Grouping {
	files := AllFiles(set)
	if len(files) == 0 || len(found) > 0 {
		return nil
	}
	named, inPath := PatientColumns(set.Attributes), patientInPath
	if inPath.Of, _ = reading.Pattern("", inPath.Pattern); inPath.Of(files[0]) != "" { // the pattern is valid
		named = append(named, inPath)
	}
	return lists.Where(named, func(g Grouping) bool {
		groups := distinct(g.First(files))
		areClasses := slices.Contains(set.ClassNames, g.Of(files[0])) // the task is to tell them apart
		return groups > 1 && groups < len(files) && !areClasses
	})
}

// parquetRow matches the part of an example's name that says where a Parquet file has it.
var parquetRow = regexp.MustCompile(`[^/]*\.(?i:parquet)#[0-9]+`)

// withoutStorage drops the patterns that take a Parquet file's name or a row's number for a group. Those only say
// how the images are stored.
func withoutStorage(found []Grouping, files []string) []Grouping {
	return slices.DeleteFunc(found, func(g Grouping) bool {
		if g.Pattern == "" {
			return false
		}
		file := lists.Find(files, func(file string) bool { return g.Of(file) != "" })
		start, end := cutOf(g.Pattern).find(file)
		row := parquetRow.FindStringIndex(file)
		return row != nil && start < row[1] && end > row[0]
	})
}

// describes reports whether a column only looks like groups because it is a fact about finer ones,
// such as a patient's age. It counts each of those once.
func (t *tally) describes(finer tally) bool {
	once := t.oncePer(finer.group)
	return !once.columnOfGroups()
}

// oncePer returns the tally of the first row of each unit. units has a number for each row, or −1.
func (t *tally) oncePer(units []int32) tally {
	seen := make([]bool, len(units))
	once := tallyOf(t.labels, func(row int) string {
		g := units[row]
		if t.group[row] < 0 || g >= 0 && seen[g] {
			return ""
		}
		if g >= 0 {
			seen[g] = true
		}
		return t.values[t.group[row]]
	})
	once.halves = t.halves
	return once
}

// columnOfGroups reports whether the structure of a column says that it names groups.
func (t *tally) columnOfGroups() bool {
	return t.groupsByLabels() && !t.measurement() && !t.descriptions()
}

// descriptions reports whether the values are texts that describe images, such as findings. Their frequencies
// fall steeply from one usual value, and their rows are scattered over the table. Patients with many images
// have numbers or codes, or a smaller share, or rows that lie together.
func (t *tally) descriptions() bool {
	top := slices.Max(t.sizes)
	commonest := int32(slices.Index(t.sizes, top))
	standsOut := top*(t.shared-1) >= 3*(t.sharing()-top)
	if !standsOut || t.most(hasDigit) {
		return false
	}
	adjacent := 0 // in the other groups, because the commonest may fill its class
	for row := 1; row < len(t.group); row++ {
		if g := t.group[row]; g >= 0 && g != commonest && g == t.group[row-1] {
			adjacent++
		}
	}
	scattered := 4*adjacent < 3*(t.repeats()-top+1)
	return 3*top >= t.rows || scattered && 6*top >= t.rows
}

// groupsByLabels reports whether there are many groups whose rows tend to share a label, and which
// are not classes by another name. Folds and row numbers say nothing about the labels.
func (t *tally) groupsByLabels() bool {
	return t.shared >= manyGroups && t.predictsLabels() && t.dividesClasses() && !t.finerClasses()
}

// dividesClasses reports whether a class has at least two groups.
func (t *tally) dividesClasses() bool { return t.concentration <= 0.5 }

// finerClasses reports whether the values look like breeds within species: large, and few in all or
// under five for each class. Codes such as P017 get the benefit of the doubt.
func (t *tally) finerClasses() bool {
	few := t.size() > 2*len(t.sizes)
	if t.most(isCode) {
		return t.pure() && t.size() >= largeGroup && few
	}
	return t.pure() && t.size() >= tinyGroup && (few || t.concentration > 0.22)
}

func hasDigit(s string) bool  { return strings.ContainsFunc(s, unicode.IsDigit) }
func hasLetter(s string) bool { return strings.ContainsFunc(s, unicode.IsLetter) }
func isCode(s string) bool    { return hasDigit(s) && hasLetter(s) }

// sources matches the headings that name groups even if the labels in a group are mixed.
var sources = regexp.MustCompile(`(?i)(?:^|[^a-z])(patient|subject|participant|person|lesion|case|study|series|slide|video|session|writer)s?` +
	`[^a-z]*(?:id|(?:instance)?uid|no|nr|number|name)?$|(?:[^a-z]id|(?-i:[a-z]I[dD]))$`)

// named reports whether a heading suggests groups, and the values allow that. A mere "id" also needs
// more groups than a group has rows.
func (t *tally) named(heading string) bool {
	words := sources.FindStringSubmatch(heading)
	if words == nil || t.shared == 0 || t.concentration == 1 {
		return false
	}
	if words[1] != "" {
		return len(t.sizes) >= fewestGroups
	}
	return len(t.sizes) > max(manyGroups, t.size()) && t.dividesClasses() && !t.finerClasses() && t.size() < largeGroup
}
