package setfacts

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// WithCautions returns what travels with a job: the facts about its data set, which may be nil, and its
// cautions. lines has all cautions again, as the plain text of JobStatus.data_warnings.
func WithCautions(ofSet *api.Copies, set *core.Set, others notice.List) (facts *api.Copies, lines []string) {
	facts, cautions := proto.CloneOf(ofSet), shortenedCautions(set, others)
	if len(cautions) > 0 {
		facts = cmp.Or(facts, &api.Copies{})
		facts.Cautions = Messages(cautions)
	}
	return facts, cautions.Lines()
}

// WithChoice adds the choice of a job's network to the facts about its data set. Both may be nil.
func WithChoice(facts *api.Copies, choice *api.ModelChoice) *api.Copies {
	if choice != nil {
		facts = cmp.Or(facts, &api.Copies{})
		facts.ModelChoice = choice
	}
	return facts
}

// shortenedCautions returns the warnings of a set and the cautions among others. It shortens them to what a job may have.
func shortenedCautions(set *core.Set, others notice.List) (cautions notice.List) {
	all := lists.Map(others.Cautions().Unique(), func(n notice.Notice) core.Warning { return reading.WarningOf(n) })
	if set != nil {
		all = slices.Concat(set.Warnings, all)
	}
	const cut = "…"
	for _, w := range all {
		n := w.NoticeForJob()
		room := max(0, api.MaxDataWarningBytes/len(all)-len(n.Name+cut+"\n"))
		for len(n.String()) > room && len(w.Choices) > 0 { // half a flag would be wrong advice
			w.Choices = w.Choices[:len(w.Choices)-1]
			n = w.NoticeForJob()
		}
		if len(n.String()) > room {
			n.Text, n.Remedy = strings.ToValidUTF8(n.Text[:min(room, len(n.Text))], "")+cut, ""
		}
		cautions.Add(n)
	}
	return cautions
}
