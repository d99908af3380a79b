package cautions

import (
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
)

// A comparison of many jobs stays readable within these limits.
const (
	maxOfKind    = 3 // cautions of one kind that are shown with their figures
	maxNamedJobs = 3 // before a caution's text
)

// OfJobs returns the cautions of jobs, the gravest first. A job that has not ended has only those about
// its inputs. With several jobs, each text begins with the jobs that it is about. Jobs share a caution only if
// it says the same about each, including its figures.
func OfJobs(jobs ...*api.JobStatus) (all []Caution) {
	for _, s := range jobs {
		own := append(ofJob(s), chosenByTest(chosenIn(s)...)...)
		if len(jobs) == 1 {
			return GravestFirst(own)
		}
		for _, c := range own {
			i := slices.IndexFunc(all, func(earlier Caution) bool {
				return earlier.Kind == c.Kind && earlier.Weight == c.Weight && earlier.Text == c.Text
			})
			if i < 0 {
				i, all = len(all), append(all, c)
			}
			all[i].Jobs = slices.Compact(append(all[i].Jobs, s.Job))
		}
	}
	all = abridged(GravestFirst(all))
	for i, c := range all {
		all[i].Text = jobList(c.Jobs, len(jobs)) + ": " + c.Text
	}
	return all
}

// abridged keeps the first maxOfKind cautions of each kind. It replaces the others with one caution without
// figures, which names their jobs. It keeps all cautions about inputs, because those of one kind differ in
// more than their figures.
func abridged(cautions []Caution) (kept []Caution) {
	total, seen, summaryAt := map[string]int{}, map[string]int{}, map[string]int{}
	for _, c := range cautions {
		total[c.Kind]++
	}
	for _, c := range cautions {
		seen[c.Kind]++
		switch {
		case c.IsWarning() || seen[c.Kind] <= maxOfKind || total[c.Kind] == maxOfKind+1: // a summary of one saves nothing
			kept = append(kept, c)
		case summaryAt[c.Kind] == 0:
			n := notice.Cautionf(c.Kind, "The caution %s applies too, with other figures.", c.Kind).Advise("`coordinator job status JOB` shows those of a job.")
			n.Weight, summaryAt[c.Kind] = c.Weight, len(kept)
			kept = append(kept, Caution{Jobs: c.Jobs}.saying(n))
		default:
			summary := &kept[summaryAt[c.Kind]]
			summary.Jobs = append(summary.Jobs, lists.Where(c.Jobs, func(id string) bool { return !slices.Contains(summary.Jobs, id) })...)
		}
	}
	return kept
}

// jobList names some of the compared jobs: "a and b", "a, b, c and 4 more" or "all 9 jobs".
func jobList(ids []string, compared int) string {
	if len(ids) == compared && compared > maxNamedJobs {
		return fmt.Sprintf("all %d jobs", compared)
	}
	items := lists.Map(ids, printable.Text)
	if more := len(items) - maxNamedJobs; more > 1 {
		items = append(items[:maxNamedJobs], fmt.Sprintf("%d more", more))
	}
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}
