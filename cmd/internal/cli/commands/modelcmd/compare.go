package modelcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
	"convoy/job/card"
	"convoy/kernels"
	"convoy/scoring"
	"convoy/train/gather"
	"convoy/weights/hub"
)

// compareFlags are the flags of `model compare`.
type compareFlags struct {
	networkFlags
	picture string
	threads int
	output  cli.Output
}

func compareCommand() *cobra.Command {
	var f compareFlags
	c := &cobra.Command{
		Use:   "compare OLD NEW",
		Short: "Test whether a new model is better than an old one",
		Long: `Scores two networks on the same images, and shows which ones the new network has
gained and lost. An image of a class that a network lacks counts as its mistake.
A multi-label answer is right if all its labels are. Use
` + "`coordinator job compare`" + ` for the settings and curves of runs, and
` + "`coordinator job diff`" + ` to find the step at which two runs diverge.

The images are the test split of --data, or all if it has none. Those that have
trained or validated either network are left out, with the rest of their groups.
So --data may be the training folder after it has grown. Its files are read with
the flags for labels of NEW's run, where those fit.

A run with --folds answers for its own images by the fold that held each out. That
applies without --data, which then means NEW's folder, and if no other image is left.

An exact paired test says whether chance explains the difference: McNemar's, or
for groups such as patients a permutation test of whole groups. The verdict is
better, worse or unclear, at the 5 % level. It does not change the exit code.

Two regression models need the same targets. A paired t-test compares their
absolute errors, and the images whose error changed most are shown.` + networkHelp + `
--model, --weights-key, --set and --class-names apply to the pretrained weights,
and --best to runs and jobs.`,
		Example: `  coordinator model compare runs/pets-1 runs/pets-2 --data pets
  coordinator model compare runs/folds runs/folds-corrected
  coordinator model compare served.onnx runs/pets-2 --data new-photos --picture changes.png
  coordinator model compare runs/skin-1 runs/skin-2 --data scans --group-column patient -o json`,
		Args: cli.Arguments(2, 2, "two, the old and the new model, each "+aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args) },
	}
	c.Flags().StringVar(&f.picture, "picture", "", "PNG file for the images that were gained and lost")
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.flags(c)
	c.Flag("data").Usage = "name, folder or s3://bucket/prefix of the labelled images"
	outfile.Flag(c)
	f.output.Flag(c)
	help.Performance.Add(c.Flags(), "threads")
	help.Common(c, "data", "picture", "group-column", "group-pattern", "best", "output")
	return c
}

// A contender is one of the two networks of a comparison.
type contender struct {
	name    string // as the user gave it
	role    string // "old" or "new"
	best    bool
	network *scoring.Network
	subject // its set has the images in the network's form
	answers scoring.Answers
	folds   *foldAnswers // nil unless they answer for the images that have trained the network
}

// compared is the result of `model compare`, and the comparisonReport of models that predict classes.
type compared struct {
	scoring.Changes
	older, newer *contender
	images       comparedImages
	cautions     []runs.Caution
}

func (f *compareFlags) run(c *cobra.Command, names []string) error {
	from, err := f.data.Source()
	if err != nil {
		return err
	}
	album, err := outfile.ClaimPicture(c, f.picture, outfile.OnlyPNG, names[0], names[1], from.Name, from.Dir)
	if err != nil {
		return err
	}
	return f.withContender(c, names, 0, func(older *contender) error {
		return f.withContender(c, names, 1, func(newer *contender) (err error) {
			if err := comparableKinds(older, newer); err != nil {
				return err
			}
			opener := inputs.Opener(c, nil).LikeBoth(c.Context(), older.run, newer.run)
			if !f.namesData() {
				if from.Dir = opener.Folder(); from.Dir == "" || !older.network.Recipe.CrossValidates() && !newer.network.Recipe.CrossValidates() {
					return failure.Usagef("name the images with --data: a folder of new photos, or the training folder after it has grown")
				}
			}
			sets, err := opener.WithTargets(newer.network.TargetNames()).ForBoth(c.Context(), from, [2]job.Recipe{older.network.Recipe, newer.network.Recipe})
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, sets[0].Close(), sets[1].Close()) }()
			older.set, newer.set = sets[0], sets[1]
			r, err := f.compare(c, older, newer)
			if err == nil && album != nil {
				err = r.draw(album)
			}
			switch {
			case err != nil:
				return err
			case f.output == cli.JSON:
				return cli.WriteJSON(c.OutOrStdout(), r.json())
			}
			return r.print(c.OutOrStdout())
		})
	})
}

func (f *compareFlags) namesData() bool { return f.data.Name != "" || f.data.Dir != "" }

// withContender opens one of the two networks. A flag that suits only the other one is not applied to it.
func (f *compareFlags) withContender(c *cobra.Command, names []string, which int, do func(*contender) error) error {
	own, name, other := f.networkFlags, names[which], names[1-which]
	own.data, own.calibrates = inputs.DataFlags{}, true
	if isForeign(c, other) && !isForeign(c, name) {
		own.published, own.classNames = publishedFlags{}, ""
	}
	hasEpochs := func(name string) bool { return !isForeign(c, name) && !gather.IsOurs(name) }
	if hasEpochs(other) && !hasEpochs(name) {
		own.best = false
	}
	return own.withNetwork(c, name, func(t *scoring.Network, s subject) error {
		return do(&contender{name: name, role: []string{"old", "new"}[which], best: own.best, network: t, subject: s})
	})
}

// isForeign reports whether a name looks like the weights of another program.
func isForeign(c *cobra.Command, name string) bool {
	pinned := gather.PinOf(name) != "" && !rundir.Exists(name)
	bare := hub.EndsAsWeights(name) && !gather.IsOurs(name)
	return pinned || bare || gather.IsPublished(c.Context(), name)
}

func (f *compareFlags) compare(c *cobra.Command, older, newer *contender) (report comparisonReport, err error) {
	r := &compared{older: older, newer: newer}
	cli.Warn(c, inputs.Lines(newer.set.Warnings)...)
	ofOld, ofNew := setNotes(older.set), setNotes(newer.set)
	for _, n := range ofOld {
		if !slices.Contains(ofNew, n) {
			note(c, "old model: "+n.String())
		}
	}
	for _, n := range ofNew {
		note(c, text.If(!slices.Contains(ofOld, n), "new model: ")+n.String())
	}
	if r.images, err = chooseImages(c, older, newer, !f.namesData()); err != nil {
		return nil, err
	}
	err = cli.WithPool(f.threads, func(pool *kernels.Pool) (err error) {
		report, err = presentationOf(newer.network.Kind()).compare(c, pool, r)
		return err
	})
	if err == nil {
		r.cautions = r.qualify(c)
	}
	return report, err
}

func compareClasses(c *cobra.Command, pool *kernels.Pool, r *compared) (comparisonReport, error) {
	for _, m := range r.both() {
		if err := m.answer(c, pool, r.images.positions); err != nil {
			return nil, fmt.Errorf("%s: %w", platform.Quote(m.name), err)
		}
	}
	older, newer := r.older, r.newer
	r.Changes = scoring.Compare(r.data(), older.answers, newer.answers, r.images.units)
	known := func(s scoring.ClassChanges) bool {
		return s.Examples > 0 && (older.answers.Knows(s.Class) || newer.answers.Knows(s.Class))
	}
	if !slices.ContainsFunc(r.ByClass, known) && r.Old+r.New == 0 {
		return nil, failure.Usagef("neither model knows a class of these images. They have %s, and the new model has %s: give the classes the models' names",
			quotedList(lists.Map(r.classes(), r.className)), quotedList(newer.network.ClassNames()))
	}
	return r, nil
}

// answer classifies some images of the contender's set.
func (m *contender) answer(c *cobra.Command, pool *kernels.Pool, images []scoring.Position) error {
	if err := m.network.SetData(m.set); err != nil {
		return failure.Usage(err)
	}
	thresholds, err := m.findThresholds(c, m.network, pool)
	if err != nil {
		return err
	}
	if m.folds != nil && m.network.Kind().Has(target.Thresholds) && m.network.ChosenOn().Split == card.Folds { // as in the pooled figures
		m.network.SetChosenThresholds(nil, card.Examples{})
	}
	meter := m.meter(c)
	m.answers, err = m.network.Answer(c.Context(), pool, m.set, scoring.EvalOptions{Only: images, HeldOut: m.folds.scores(), Progress: meter.Count})
	meter.Close()
	for _, n := range append(m.answers.Notes.Lines(), thresholds.String(), text.If(m.network.Rule() != "", "it answers "+m.network.Rule())) {
		if n != "" {
			note(c, m.role+" model: "+n)
		}
	}
	return err
}

func (m *contender) meter(c *cobra.Command) *progress.Meter {
	return progress.Start(c, "evaluating the "+m.role+" model", "examples")
}

func (r compared) both() []*contender { return []*contender{r.older, r.newer} }

func (r compared) data() data.Manifest { return r.newer.set.Manifest }

// classes returns those of the data set that have examples, or false positives.
func (r compared) classes() []scoring.ClassChanges {
	return lists.Where(r.ByClass, func(s scoring.ClassChanges) bool { return s.Examples+s.OldFalse+s.NewFalse > 0 })
}

func (r compared) className(s scoring.ClassChanges) string { return r.images.classNames[s.Class] }

// changed returns the indices of the images that were gained, or of those that were lost.
func (r compared) changed(gained bool) (list []int) {
	for i, answer := range r.newer.answers.List {
		if answer.Right == gained && r.older.answers.List[i].Right != gained {
			list = append(list, i)
		}
	}
	return list
}

// labels returns the classes of an image.
func (r compared) labels(i int) []string {
	return lists.Map(r.data().ClassesOf(int(r.newer.answers.List[i].Label)), func(class int32) string { return r.images.classNames[class] })
}

func quotedList(names []string) string {
	return lists.First(lists.Map(names, func(name string) string { return fmt.Sprintf("%.40q", name) }), 5)
}
