package layouts

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/job/reading"
	"convoy/internal/text"
)

// Fault is a broken demand.
type Fault struct{ Kind, Detail string }

// The kinds of fault.
const (
	plainStops      = "a plain layout stops"
	plainMisread    = "a plain layout is misread"
	needlessWarning = "a warning about a right reading"
	misread         = "misread without a stop"
	mergedSplits    = "splits are merged without a stop"
	unreadUnnamed   = "the file with the labels is not named"
	noOffer         = "an error without offers"
	offerFails      = "an offer gives an error without offers"
	offerRepeats    = "an offer gives the same question again"
	offerUnprinted  = "an offer is not in the message"
	noRightOffer    = "no offers lead to the truth"
	notResumed      = "the job file does not open the set again"
)

// thoroughReadings is the number of commands that are tried although the truth has been found.
const thoroughReadings = 60

// Verdict is what a program has made of a layout.
type Verdict struct {
	First  Result   // without flags
	Truth  *Attempt // the first right one; nil if there is none
	Faults []Fault  // at most one of each kind
}

// Judge reads the layout as a person does who knows the truth, and tries the wrong offers too.
func (l *Layout) Judge(read func(reading.Reading) Result, resume func(jobFile string) Result) (v Verdict) {
	var tried []*Attempt
	fault := func(kind, detail string) {
		if kind != "" && !slices.ContainsFunc(v.Faults, func(f Fault) bool { return f.Kind == kind }) {
			v.Faults = append(v.Faults, Fault{kind, detail})
		}
	}
	for a := range Attempts(read) {
		tried = append(tried, a)
		if v.Truth == nil && l.Right(a.Result) {
			v.Truth = a
		}
		if kind := a.offerFault(); kind != "" {
			fault(kind, fmt.Sprintf("with `%s`: %s\nthen adding `%s`: %s", a.before.Flags, a.asked.Text, a.offer, l.Describe(a.Result)))
		}
		if a.Stop == "" && (a.Steps == 0 || a == v.Truth) {
			if again := resume(a.JobFile); again.Digest != a.Digest {
				fault(notResumed, fmt.Sprintf("with `%s`: %s\nits job file: %s", a.Flags, l.Describe(a.Result), l.Describe(again)))
			}
		}
		if len(tried) >= thoroughReadings && (v.Truth != nil || l.unread != nil) {
			break
		}
	}
	v.First = tried[0].Result
	fault(l.firstFault(v.First), l.Describe(v.First))
	closeEnough := slices.ContainsFunc(tried, func(a *Attempt) bool {
		return l.disguisedSplits && l.onlyMergesSplits(a.Result) || l.notesNames(a.Result)
	})
	if v.Truth == nil && !closeEnough && l.unread == nil && len(tried) > 1 {
		fault(noRightOffer, l.describeAll(tried))
	}
	return v
}

// firstFault judges the command without flags. It returns the kind of its fault, or "".
func (l *Layout) firstFault(r Result) string {
	stops, right := r.Stop != "", l.Right(r)
	switch {
	case right && r.Questions != nil:
		return needlessWarning
	case right:
		return ""
	case !stops && l.Plain():
		return plainMisread
	case !stops && l.onlyMergesSplits(r):
		return text.If(!l.disguisedSplits, mergedSplits)
	case !stops:
		return text.If(!l.notesNames(r), misread)
	case l.Plain() && l.suspicious == nil:
		return plainStops
	case l.unread != nil:
		return text.If(!l.namesUnread(r), unreadUnnamed)
	case !r.hasOffers():
		return noOffer
	}
	return ""
}

// notesNames reports whether r takes folders for the classes that cannot be told from such, and a note offers the labels
// in the file names.
func (l *Layout) notesNames(r Result) bool {
	return l.labelsInNames && slices.ContainsFunc(r.Notes, func(note string) bool {
		return strings.Contains(note, "parts of the file names") && strings.Contains(note, "--label-pattern")
	})
}

func (r Result) hasOffers() bool {
	return slices.ContainsFunc(r.Questions, func(q Question) bool { return len(q.Offers) > 0 })
}

// namesUnread reports whether the stop or a warning names a file with the labels.
func (l *Layout) namesUnread(r Result) bool {
	said := r.Stop
	for _, q := range r.Questions {
		said += q.Text
	}
	return slices.ContainsFunc(l.unread, func(name string) bool { return strings.Contains(said, name) })
}

// offerFault judges the offer that led to a. It returns the kind of its fault, or "".
func (a *Attempt) offerFault() string {
	switch {
	case a.before == nil:
		return ""
	case !strings.Contains(a.asked.Text, a.offer):
		return offerUnprinted
	case a.Stop != "" && !a.hasOffers():
		return offerFails
	case slices.ContainsFunc(a.Questions, func(q Question) bool { return q.Text == a.asked.Text }):
		return offerRepeats
	}
	return ""
}

// describeAll shows the first command in full, and one line for each of the next.
func (l *Layout) describeAll(tried []*Attempt) string {
	lines := []string{l.Describe(tried[0].Result)}
	for _, a := range tried[1:min(len(tried), 13)] {
		line, _, _ := strings.Cut(l.Describe(a.Result), "\n")
		lines = append(lines, fmt.Sprintf("with `%s`: %.200s", a.Flags, line))
	}
	return fmt.Sprintf("%s\n%d commands were tried", strings.Join(lines, "\n"), len(tried))
}

// Outcome names what a command has given.
func (l *Layout) Outcome(r Result) string {
	if r.Stop != "" {
		return "stops"
	}
	outcome := "misread"
	if l.Right(r) {
		outcome = "right"
	}
	if r.Questions != nil {
		outcome += " with a warning"
	}
	return outcome
}
