package modelcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/notice"
	"convoy/job"
	"convoy/job/card"
	"convoy/scoring"
	"convoy/scoring/crossval"
)

// qualify prints the notes of an evaluation, and returns its cautions. thresholds may be a note.
func (f *evalFlags) qualify(c *cobra.Command, r evaluated, s subject, thresholds notice.Notice) ([]runs.Caution, error) {
	t := r.network
	own := t.TrainedOn(r.data)
	switch {
	case !own:
		cli.Tell(c, setNotes(s.set)...)
	case r.split == data.Test && (f.data.Name != "" || f.data.Dir != ""):
		note(c, r.data.Name+" is the data set that the network was trained on, so only the job's test examples count: --split all takes all")
	}
	if own && f.mistakes > 0 && (r.split == scoring.All || r.split == data.Train) {
		note(c, "a network repeats the labels that it trained on, so its mistakes show few of the wrong ones: "+findWrongLabels(t.Recipe))
	}
	cli.Tell(c, append(r.Notes.Without(scoring.NoteUnknownClasses), thresholds)...)
	if fit := t.Calibration().FittedOn; fit.Manifest == r.data.Digest().String() && (fit.Split == r.split || r.split == scoring.All) {
		note(c, "the temperature was fitted on these images, so the calibration error is lower than that for new ones")
	}
	e, err := f.describe(c, r, s)
	if err != nil {
		return nil, err
	}
	cautions := r.withDecision(runs.CautionsFor(e), f.output)
	for _, caution := range cautions {
		if f.output == cli.JSON && caution.IsAboutCoverage() { // the JSON goes to a file or a program
			note(c, caution.Text)
		}
	}
	return cautions, nil
}

// setNotes returns the notes of another set than the network's own, except those that a caution repeats.
func setNotes(set *data.Set) (notes notice.List) {
	for _, n := range core.NotesOf(set).Without(core.LeftOutReasons(set)...) {
		if n.Remedy == data.KeepShape { // the network, not a flag, decides
			n.Text, n.Remedy = n.Text+", as in training", ""
		}
		notes.Add(n)
	}
	return notes
}

// describe says what an evaluation has scored, and how that depends on the network's training.
func (f *evalFlags) describe(c *cobra.Command, r evaluated, s subject) (e runs.Evaluated, err error) {
	split := cmp.Or(map[string]string{data.Val: runs.ValidationSplit, card.Folds: runs.PooledSplit}[r.split], strings.TrimSpace(r.kind()))
	e = runs.EvaluatedIn(s.status(c), r.network, r.Evaluation, split).On(r.network, s.set, r.splits()...)
	switch named := f.data.Name != "" || f.data.Dir != ""; {
	case r.heldOut != nil: // the interval of folds respects their groups
		e.Pooled = r.heldOut.PooledAt(r.network.Decoder().Thresholds)
	case r.groups != nil || named: // otherwise only the job may know them
		e.Groups = r.groups
	}
	e.LostGroups = r.lostGroups && e.Groups == nil && r.heldOut == nil
	e.Overlap, err = f.overlap(c, r, s)
	return e, err
}

// splits returns those of the set that were scored.
func (r evaluated) splits() []string {
	switch r.split {
	case scoring.All:
		return []string{data.Train, data.Val, data.Test}
	case card.Folds:
		return []string{data.Train}
	}
	return []string{r.split}
}

func findWrongLabels(r job.Recipe) string {
	if r.CrossValidates() {
		return "see " + crossval.SuspectsTable + ", which the folds have written"
	}
	return "to find those, repeat its training with `--folds 5`"
}

// warnings returns the warnings about s.set. The run has those of its own set.
func (s subject) warnings(c *cobra.Command, t *scoring.Network) []runs.Caution {
	if len(s.set.Warnings) == 0 && s.run != nil && t.TrainedOn(s.set.Manifest) {
		return s.cautions(c, runs.Caution.IsWarning)
	}
	return runs.Warned(core.CautionsOf(s.set.Warnings))
}

// cautions returns those of the run's cautions that are wanted.
func (s subject) cautions(c *cobra.Command, wanted func(runs.Caution) bool) []runs.Caution {
	return slices.DeleteFunc(runs.CautionsOf(s.status(c)), func(c runs.Caution) bool { return !wanted(c) })
}

// status returns nil for published weights, and for a model's file outside its run.
func (s subject) status(c *cobra.Command) *api.JobStatus {
	if s.run == nil {
		return nil
	}
	status, err := s.run.Status(c.Context())
	if err != nil {
		return nil
	}
	return status
}
