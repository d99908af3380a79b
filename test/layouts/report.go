package layouts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"convoy/internal/lists"
)

// Report collects outcomes and faults. It is safe for concurrent use.
type Report struct {
	mu       sync.Mutex
	totals   [columns]int
	traits   map[string]int
	outcomes map[string][columns]int
	faults   map[string][]finding // by kind
}

// The table of outcomes has a column for all and one for plain layouts, in each of the two spellings.
const (
	columns  = 4
	headings = "\treal words, all\tplain\tnonsense, all\tplain\t"
)

type finding struct {
	*Layout
	detail string
}

// counted returns counts with l added to its columns.
func (l *Layout) counted(counts [columns]int) [columns]int {
	column := 2 * slices.Index([]Words{Real, Nonsense}, l.Words)
	counts[column]++
	if l.Plain() {
		counts[column+1]++
	}
	return counts
}

func (r *Report) add(l *Layout) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.traits == nil {
		r.traits, r.outcomes, r.faults = map[string]int{}, map[string][columns]int{}, map[string][]finding{}
	}
	r.totals = l.counted(r.totals)
	for _, trait := range l.Traits() {
		r.traits[trait]++
	}
}

// Count adds a layout to a row of the table of outcomes.
func (r *Report) Count(l *Layout, outcome string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes[outcome] = l.counted(r.outcomes[outcome])
}

// Fail records a layout's fault.
func (r *Report) Fail(l *Layout, f Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults[f.Kind] = append(r.faults[f.Kind], finding{l, f.Detail})
}

// print shows the simplest layouts for each kind of fault, and ends with a summary.
func (r *Report) print(t *testing.T, show int) {
	t.Helper()
	if r.traits == nil {
		t.Fatal("the flags choose no layout")
	}
	var summary []string
	for _, kind := range slices.Sorted(maps.Keys(r.faults)) {
		found := r.faults[kind]
		slices.SortFunc(found, func(a, b finding) int {
			return cmp.Or(len(a.hard)-len(b.hard), len(a.Traits())-len(b.Traits()), a.Seed-b.Seed, cmp.Compare(b.Words, a.Words))
		})
		for _, f := range found[:min(len(found), show)] {
			t.Errorf("%s\n%s\n%s\n", strings.ToUpper(kind), f.Layout, f.detail)
		}
		seeds := lists.Map(found[:min(len(found), 8)], func(f finding) string { return f.name() })
		summary = append(summary, fmt.Sprintf("%5d × %s\n        seeds: %s\n        traits: %s", len(found), kind, strings.Join(seeds, ", "), r.suspects(found)))
	}
	t.Logf("outcomes:\n%s", r.table())
	if summary != nil {
		t.Errorf("faults:\n%s", strings.Join(summary, "\n"))
	}
}

// suspects lists the traits that explain the findings best. Each has its number of findings and of layouts.
func (r *Report) suspects(found []finding) string {
	counts := map[string]int{}
	for _, f := range found {
		for _, trait := range f.Traits() {
			counts[trait]++
		}
	}
	score := func(trait string) float64 { return float64(counts[trait]*counts[trait]) / float64(r.traits[trait]) }
	traits := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(score(b), score(a)), cmp.Compare(a, b)) })
	return strings.Join(lists.Map(traits[:min(len(traits), 5)], func(trait string) string {
		return fmt.Sprintf("%s %d/%d", trait, counts[trait], r.traits[trait])
	}), "; ")
}

func (r *Report) table() string {
	lines := []string{headings}
	row := func(name string, counts [columns]int) {
		for k, n := range counts {
			name += fmt.Sprintf("\t%d (%.1f %%)", n, 100*float64(n)/float64(max(r.totals[k], 1)))
		}
		lines = append(lines, name+"\t")
	}
	row("layouts", r.totals)
	for _, outcome := range slices.Sorted(maps.Keys(r.outcomes)) {
		row(outcome, r.outcomes[outcome])
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	must(fmt.Fprintln(w, strings.Join(lines, "\n")))
	check(w.Flush())
	return b.String()
}
