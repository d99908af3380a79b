package cautions

import (
	"slices"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/job"
)

// IsWarning reports whether c is about the inputs. Unlike the other cautions, a result may have several of
// one kind.
func (c Caution) IsWarning() bool { return c.FromInputs }

// Repeats reports whether c says what another caution about the same job has said, perhaps with the figures of
// another evaluation.
func (c Caution) Repeats(other Caution) bool {
	return c.Kind == other.Kind && (!c.IsWarning() || c.Text == other.Text)
}

// Warned converts the cautions about a job's inputs, whose texts a client has sent.
func Warned(cautions notice.List) (all []Caution) {
	for _, n := range cautions.Reworded(printable.Text).Sorted() {
		all = append(all, Caution{FromInputs: true}.saying(n))
	}
	return all
}

// Foreseen returns the cautions with figures that a resolved job will have, whatever it learns: about leaks,
// and images that are left out.
func Foreseen(f job.File, r job.Recipe, set *core.Set) notice.List {
	e := Evaluated{Recipe: r, Examples: r.Data.Labelled(), Set: FactsOfSet(set)}
	e.Set.jobFile = string(f.YAML())
	for _, n := range core.NotesOf(set).Named(SharedGroups) {
		e.Set.groupRemedy = strings.ToUpper(n.Remedy[:1]) + n.Remedy[1:] + "."
	}
	all := slices.Concat(e.leftOutImages(), e.partlyRead())
	if r.CrossValidates() {
		e.Split = PooledSplit
		all = append(all, e.leaks()...)
	}
	if r.Data.Val+r.Data.Test > 0 {
		e.Split = TestSplit
		all = append(all, e.leaks()...)
	}
	return notice.List(lists.Map(all, Caution.Notice)).Unique().Sorted()
}
