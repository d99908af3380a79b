// Package notice has the record in which Convoy tells users about their data, weights, settings and results.
//
// A producer makes one in a line, and neither prints nor registers it:
//
//	notice.Notef("squashed", "%d images are squashed", n).Advise("--fit pad keeps their proportions")
//
// Front ends decide by its weight what they show. A notice is a caution only if it qualifies the result:
// cautions are never withheld, and stand beside the result. A finding that has a caution of its own, with
// figures, is a detail.
package notice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Notice is one thing that a user is told.
type Notice struct {
	// Name says what kind of thing that is, in snake_case. Programs rely on it, so it never changes.
	Name   string `json:"name"`
	Weight Weight `json:"weight"`
	// Text is a clause, and Remedy the clause that says what to do, or "". Both may instead be whole sentences.
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`
}

// Weight says how much a notice matters.
type Weight string

// These are the weights, from the lightest.
const (
	Detail  Weight = "detail"  // reports the usual case, or repeats what is said elsewhere
	Note    Weight = "note"    // a decision that users may want to know; the result keeps its meaning
	Caution Weight = "caution" // qualifies the result
	Grave   Weight = "grave"   // the result is probably wrong, or not what the user believes
)

// rank is -1 for an unknown weight.
func (w Weight) rank() int { return slices.Index([]Weight{Detail, Note, Caution, Grave}, w) }

// IsCaution reports whether w is Caution or Grave.
func (w Weight) IsCaution() bool { return w.rank() >= Caution.rank() }

// AsCaution returns the weight of a caution that was stored or sent. Other releases may have given it
// none, or an unknown one.
func (w Weight) AsCaution() Weight {
	if w == Grave {
		return Grave
	}
	return Caution
}

// GravestFirst compares weights for a stable sort.
func GravestFirst(a, b Weight) int { return cmp.Compare(b.rank(), a.rank()) }

// Detailf returns a detail, with its text as from fmt.Sprintf.
func Detailf(name, format string, args ...any) Notice {
	return Notice{Name: name, Weight: Detail, Text: fmt.Sprintf(format, args...)}
}

// Notef returns a note.
func Notef(name, format string, args ...any) Notice {
	return Notice{Name: name, Weight: Note, Text: fmt.Sprintf(format, args...)}
}

// Cautionf returns a caution.
func Cautionf(name, format string, args ...any) Notice {
	return Notice{Name: name, Weight: Caution, Text: fmt.Sprintf(format, args...)}
}

// Gravef returns a grave caution.
func Gravef(name, format string, args ...any) Notice {
	return Notice{Name: name, Weight: Grave, Text: fmt.Sprintf(format, args...)}
}

// Advise returns n with a remedy.
func (n Notice) Advise(format string, args ...any) Notice {
	n.Remedy = fmt.Sprintf(format, args...)
	return n
}

// DetailIf returns n as a detail if it reports the usual case.
func (n Notice) DetailIf(usual bool) Notice {
	if usual {
		n.Weight = Detail
	}
	return n
}

// String returns the text and the remedy in one line. It escapes nothing.
func (n Notice) String() string {
	switch {
	case n.Remedy == "":
		return n.Text
	case strings.HasSuffix(n.Text, "."):
		return n.Text + " " + n.Remedy
	case strings.Contains(n.Text, ": "):
		return n.Text + "; " + n.Remedy
	}
	return n.Text + ": " + n.Remedy
}
