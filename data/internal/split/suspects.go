package split

import (
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/internal/jobs/reading"
)

const (
	// sources are the things that several images of a set often show, or come from.
	sources = `patient|subject|subj|participant|person|individual|identity|donor|lesion|case|study|series|exam|visit|slide|wsi|` +
		`specimen|video|clip|sequence|seq|track|recording|session|writer|speaker|driver|serial|group`
	identifiers = `id|ids|uid|uuid|guid|identifier|no|nr|num|number|key|code|idx|index`
)

var (
	camelCase     = regexp.MustCompile(`([a-z])([A-Z])`)
	notLetters    = regexp.MustCompile(`[^a-z]+`)
	namesSource   = regexp.MustCompile(`^(pid|mrn|` + sources + `)s?$|\b(` + sources + `) ?(instance ?)?(name|file|` + identifiers + `)$|^id (` + sources + `)e?$`)
	namesIdentity = regexp.MustCompile(`\b(id|uid|uuid|guid|identifier)\b`)
	namesOther    = regexp.MustCompile(`class|label|categor|species|breed|taxon|synset|wnid|genus|family|type|annotat|licen[sc]e|fold|\bage\b|size|resolution`)
	codeLike      = regexp.MustCompile(`^[A-Za-z][\w-]*[0-9][\w.-]*$`)
	sourceInPath  = regexp.MustCompile(`(?i)(?:^|[^a-z])((?:patient|subject|participant|person|lesion|video)[-_ ]?)[0-9]`)
)

// suspects returns the columns, and the part of the paths, that look like groups.
func suspects(set dataset.Set) (found []Grouping) {
	files := AllFiles(set)
	if files == nil {
		return nil
	}
	labels := slices.Concat(set.Train.Labels, set.Val.Labels, set.Test.Labels)
	for _, a := range set.Attributes {
		if g := (Grouping{Column: a.Name, Of: a.Of}); g.plausible(a.Name, files, labels) {
			found = append(found, g)
		}
	}
	for _, file := range []string{files[0], files[len(files)-1]} {
		if part := sourceInPath.FindStringSubmatch(file); part != nil && found == nil {
			g := Grouping{Pattern: "(" + part[1] + "[0-9]+)"}
			g.Of, _ = reading.Pattern("", g.Pattern) // the pattern is valid
			if g.plausible(part[1], files, labels) {
				found = append(found, g)
			}
		}
	}
	return found
}

// plausible reports whether g looks like groups. Its values must repeat, and say more than the
// labels. The less its heading says, the more its shape must: any identifier needs many small groups,
// and other headings also need codes such as P017 whose images mostly have one label.
func (g Grouping) plausible(heading string, files []string, labels []int32) bool {
	heading = strings.TrimSpace(notLetters.ReplaceAllString(strings.ToLower(camelCase.ReplaceAllString(heading, "$1 $2")), " "))
	named, identifies := namesSource.MatchString(heading), namesIdentity.MatchString(heading)
	if namesOther.MatchString(heading) || !named && !identifies && !codeLike.MatchString(g.Of(files[0])) {
		return false
	}
	var groups, repeats, agreeing int
	groupOfLabel, dividesLabels := map[int32]int32{}, false
	for i, f := range g.First(files) {
		switch {
		case g.Of(files[i]) == "":
			continue
		case int(f) == i:
			groups++
		case labels[f] == labels[i]:
			repeats, agreeing = repeats+1, agreeing+1
		default:
			repeats++
		}
		other, seen := groupOfLabel[labels[i]]
		groupOfLabel[labels[i]], dividesLabels = f, dividesLabels || seen && other != f
	}
	const fewest, many, small = 4, 10, 100
	manySmall := groups >= many && repeats < small*groups
	return repeats > 0 && dividesLabels && (named && groups >= fewest || manySmall && (identifies || 10*agreeing >= 9*repeats))
}
