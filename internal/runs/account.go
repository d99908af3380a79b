package runs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Account says what became of the images that were found for a job: Found = Trained + HeldOut + LeftOut.
type Account struct {
	Found   int `json:"found"`
	Trained int `json:"trained"`  // with the Unlabelled ones, and with those in folds
	HeldOut int `json:"held_out"` // Validation + Test
	LeftOut int `json:"left_out"` // the sum of LeftOutBy

	Unlabelled int            `json:"unlabelled_examples,omitempty"`
	Validation int            `json:"validation_examples"`
	Test       int            `json:"test_examples"`
	LeftOutBy  map[string]int `json:"left_out_by_reason,omitempty"`

	// New counts the labelled examples that the initial weights have not seen, and NewTrained those of them that
	// train. Both are nil unless the job updates an earlier run.
	New        *int `json:"new_examples,omitempty"`
	NewTrained *int `json:"new_trained,omitempty"`
}

// AccountFor returns the account of these examples, and of the images that were left out for each reason.
func AccountFor(d DataJSON, leftOut map[string]int) *Account {
	if d.TrainAll { // its test examples are counted as trained
		d.TestExamples = 0
	}
	a := &Account{
		Trained: d.TrainExamples + d.UnlabelledExamples, HeldOut: d.ValidationExamples + d.TestExamples,
		Unlabelled: d.UnlabelledExamples, Validation: d.ValidationExamples, Test: d.TestExamples,
	}
	for _, n := range leftOut {
		a.LeftOut, a.LeftOutBy = a.LeftOut+n, leftOut
	}
	a.Found = a.Trained + a.HeldOut + a.LeftOut
	return a
}

// AccountOf returns that of a job. It is nil if the status lacks it: for the jobs of earlier releases, and for
// the folder of a run that has not finished.
func AccountOf(s *api.JobStatus) *Account {
	d, counted := DataOf(s), s.GetCopies().GetAccount()
	if counted == nil && !core.Builtin(d.Data) {
		return nil
	}
	leftOut := map[string]int{}
	for _, l := range counted.GetLeftOut() {
		leftOut[l.Reason] += int(l.Images)
	}
	if n := min(int(s.GetUnfamiliar()), d.UnlabelledExamples); n > 0 {
		leftOut[core.Unfamiliar], d.UnlabelledExamples = n, d.UnlabelledExamples-n
	}
	a := AccountFor(d, leftOut)
	if update := counted.GetUpdate(); update != nil {
		a.New, a.NewTrained = new(int(update.Images)), new(int(update.Trained))
	}
	return a
}

// A Reason counts the images that were left out for one reason.
type Reason struct {
	Name   string // a key of Account.LeftOutBy
	Images int
	Words  string // follow the number, as in "3 that cannot be read"; safe for a terminal
}

func (r Reason) String() string { return fmt.Sprint(r.Images, " ", r.Words) }

// Reasons returns the reasons to leave images out, the most frequent first.
func (a *Account) Reasons() []Reason {
	reasons := lists.Map(slices.Sorted(maps.Keys(a.LeftOutBy)), func(name string) Reason {
		return Reason{name, a.LeftOutBy[name], cmp.Or(core.FactOf(name), printable.Text(name))} // a later client may have sent it
	})
	slices.SortStableFunc(reasons, func(a, b Reason) int { return b.Images - a.Images })
	return reasons
}

// WhyLeftOut lists the Reasons for people.
func (a *Account) WhyLeftOut() string {
	return strings.Join(lists.Map(a.Reasons(), Reason.String), ", ")
}

// String returns the account in one line, or "" for nil.
func (a *Account) String() string {
	if a == nil {
		return ""
	}
	line := fmt.Sprintf("%d found: %d trained", a.Found, a.Trained) + text.If(a.Unlabelled > 0, fmt.Sprintf(" (%d unlabelled)", a.Unlabelled))
	line += fmt.Sprintf(", %d held out", a.HeldOut) + text.If(a.Validation > 0, fmt.Sprintf(" (%d validation, %d test)", a.Validation, a.Test))
	line += fmt.Sprintf(", %d left out", a.LeftOut) + text.If(a.LeftOut > 0, " ("+a.WhyLeftOut()+")")
	if a.New != nil && a.NewTrained != nil {
		line += fmt.Sprintf("; %d new", *a.New) + text.If(*a.New > 0, fmt.Sprintf(", %d of them trained", *a.NewTrained))
	}
	return line
}
