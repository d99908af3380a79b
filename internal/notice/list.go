package notice

import (
	"slices"

	"convoy/internal/lists"
)

// A List has notices in the order in which they were found.
type List []Notice

// Add appends notices. It ignores those without a text, so a producer may return the zero Notice for none.
func (l *List) Add(notices ...Notice) {
	*l = append(*l, lists.Where(notices, func(n Notice) bool { return n.Text != "" })...)
}

// Unique returns the notices without repeats.
func (l List) Unique() List { return lists.Where(l, Seen{}.First) }

// Seen has the notices that were told.
type Seen map[Notice]bool

// First adds n, and reports whether it is new.
func (s Seen) First(n Notice) bool {
	first := !s[n]
	s[n] = true
	return first
}

// Sorted returns the notices with the gravest first. Those of one weight keep their order.
func (l List) Sorted() List {
	return slices.SortedStableFunc(slices.Values(l), func(a, b Notice) int { return GravestFirst(a.Weight, b.Weight) })
}

// Cautions returns the notices that qualify the result.
func (l List) Cautions() List {
	return lists.Where(l, func(n Notice) bool { return n.Weight.IsCaution() })
}

// OfWeight returns the notices with exactly this weight.
func (l List) OfWeight(w Weight) List {
	return lists.Where(l, func(n Notice) bool { return n.Weight == w })
}

// Foremost returns at most n of the notes, in their order. One with a remedy asks for a decision, so it
// outweighs one that only informs.
func (l List) Foremost(n int) List {
	notes := l.OfWeight(Note).Unique()
	chosen := lists.Where(notes, func(note Notice) bool { return note.Remedy != "" })
	chosen = append(chosen, notes...).Unique()
	chosen = chosen[:min(n, len(chosen))]
	return lists.Where(notes, func(note Notice) bool { return slices.Contains(chosen, note) })
}

// Named returns the notices with one of these names.
func (l List) Named(names ...string) List {
	return lists.Where(l, func(n Notice) bool { return slices.Contains(names, n.Name) })
}

// Without returns the notices with other names.
func (l List) Without(names ...string) List {
	return lists.Where(l, func(n Notice) bool { return !slices.Contains(names, n.Name) })
}

// Reworded returns the notices after change was applied to each text and remedy.
func (l List) Reworded(change func(string) string) (changed List) {
	for _, n := range l {
		n.Text, n.Remedy = change(n.Text), change(n.Remedy)
		changed.Add(n)
	}
	return changed
}

// Lines returns the String of each notice, or nil.
func (l List) Lines() (lines []string) {
	for _, n := range l {
		lines = append(lines, n.String())
	}
	return lines
}
