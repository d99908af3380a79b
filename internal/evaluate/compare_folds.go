package evaluate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// The final model of a cross-validation has trained on all its images. But each was held out of one fold, whose
// answer is fair. Such answers are paired by the image, and scored by the labels that the folder has today.

// foldAnswers are the held-out predictions of a run, by their images' places in the compared set.
type foldAnswers struct {
	*crossval.HeldOut
	own      data.Manifest // of the run
	examples map[scoring.Position]crossval.Example
}

// withFoldAnswers returns the images that can be compared with the answers of folds. If that adds none, it
// returns unseen.
func withFoldAnswers(ctx context.Context, unseen comparedImages, older, newer *Contender) (images comparedImages, err error) {
	split := data.Train
	if newer.Images.Manifest.Train == 0 { // a set without splits is read as one test split
		split = data.Test
	}
	for _, m := range []*Contender{older, newer} {
		if err := m.matchFolds(ctx, split); err != nil {
			return images, err
		}
	}
	if older.folds != nil || newer.folds != nil {
		if images, err = usableImages(split, unseen.groups, older, newer); err != nil || len(images.positions) > len(unseen.positions) {
			return images, err
		}
	}
	older.folds, older.known, newer.folds, newer.known = nil, nil, nil, nil
	return unseen, nil
}

// matchFolds finds the images of a split among those of the contender's cross-validation, if it is the final model
// of one.
func (m *Contender) matchFolds(ctx context.Context, split string) error {
	inRun := m.inItsRun()
	if inRun.status(ctx) == nil {
		return nil
	}
	h, err := runs.HeldOutOf(ctx, inRun.Run, m.Network)
	if h == nil || err != nil {
		return err
	}
	own, err := runs.SetOf(ctx, inRun.Run.Reader(), m.Network.Recipe.Data)
	if err != nil {
		return fmt.Errorf("the images of %s, by which its held-out answers are paired: %w", m.Name, err)
	}
	indices, err := core.AmongTrained(ctx, m.Images, split, own, nil)
	if err != nil || !slices.ContainsFunc(indices, func(was int) bool { return was >= 0 }) {
		return err
	}
	m.Run = inRun.Run
	return m.takeFolds(h, own.Manifest, split, indices)
}

// takeFolds lets the folds of a run on the set own answer for images of a split. indices has the place of each such
// image among the run's, or -1.
func (m *Contender) takeFolds(h *crossval.HeldOut, own data.Manifest, split string, indices []int) error {
	if len(h.Examples) != own.Labelled() || len(h.Classes) != own.Classes {
		return failure.Usagef("the held-out answers of %s are not for its %d images: restore them, or name new images with --data", m.Name, own.Labelled())
	}
	m.folds, m.known = &foldAnswers{h, own, map[scoring.Position]crossval.Example{}}, map[scoring.Position][]float32{}
	for i, was := range indices {
		if at := (scoring.Position{Split: split, Index: i}); was >= 0 {
			m.folds.examples[at], m.known[at] = h.Examples[was], h.Examples[was].Logits
		}
	}
	return nil
}

// answeredByFolds counts the compared images for which a contender's folds have answered.
func (r *Comparison) answeredByFolds(m *Contender) int {
	return len(lists.Where(r.images.positions, func(p scoring.Position) bool { return m.folds != nil && m.known[p] != nil }))
}

// answeredBy says which answers are those of folds, "" if none are.
func (r *Comparison) answeredBy() string {
	var parts []string
	for _, m := range r.Both() {
		if n := r.answeredByFolds(m); n > 0 {
			parts = append(parts, fmt.Sprintf("%s: held out by %d folds", m.Role, m.folds.Folds)+text.If(n < r.Examples, fmt.Sprintf(", and %d by its final model", r.Examples-n)))
		}
	}
	if parts == nil {
		return ""
	}
	return strings.Join(parts, "; ") + text.If(!r.images.stored || core.IsAmended(r.Newer.Images), "; scored by today's labels")
}

// acrossFolds counts the compared images whose named group the contender's folds have divided.
func (r *Comparison) acrossFolds(m *Contender) (n int) {
	groups := r.images.groups
	if m.folds == nil || groups.Suspected { // the run has its own caution about those
		return 0
	}
	in := map[int]uint32{} // a bit for each fold of a group
	for p, e := range m.folds.examples {
		in[groups.Of(p.Split, p.Index)] |= 1 << uint(e.Fold)
	}
	for _, p := range r.images.positions {
		if bits := in[groups.Of(p.Split, p.Index)]; bits&(bits-1) != 0 {
			n++
		}
	}
	return n
}

// foldCautions returns the cautions about a contender's held-out answers.
func (r *Comparison) foldCautions(ctx context.Context, m *Contender) []cautions.Caution {
	leaks := m.runCautions(ctx, func(caution cautions.Caution) bool { return caution.IsLeak() && caution.FoldCopies > 0 })
	return slices.Concat(leaks, cautions.OfThreshold(m.Network, m.folds.own, card.Folds), cautions.Warned(r.changedSince(ctx, m)))
}

// changedSince cautions if the folder's labels or images differ from those of a contender's run. A user who has
// followed its suspects has turned its mistakes into right answers, or has removed them.
func (r *Comparison) changedSince(ctx context.Context, m *Contender) (cautions notice.List) {
	const name, remedy = "changed_labels", "Only new images, labelled without its answers, give a fair comparison."
	labels, err := m.Images.Labels(ctx, r.images.split)
	table, errTable := core.TargetsOf(ctx, m.Images)
	if err != nil || errTable != nil { // the comparison has read both
		return nil
	}
	var changed, agreeing int
	for i, p := range r.images.positions {
		if e, held := m.folds.examples[p]; held && !r.sameTarget(m.folds.Classes, e, table.Value(core.LabelOf(m.Images, p.Split, p.Index, int(labels[p.Index])))) {
			changed++
			if i < len(m.answers.List) && m.answers.List[i].Right {
				agreeing++
			}
		}
	}
	favours := "If you chose them by its answers, the comparison favours it."
	switch {
	case agreeing > 0:
		cautions.Add(notice.Cautionf(name, "Since its run, %s changed, and %d of them to its own held-out answer. %s", text.NumberOf(changed, "label"), agreeing, favours).Advise(remedy))
	case changed > 0 && !m.Network.Kind().Has(target.Classes):
		cautions.Add(notice.Cautionf(name, "Since its run, the targets of %s changed. %s", text.NumberOf(changed, "image"), favours).Advise(remedy))
	}
	if gone := len(m.folds.Examples) - len(m.folds.examples); gone > 0 {
		cautions.Add(notice.Cautionf("removed_images", "The comparison lacks %s of its run. %s", text.NumberOf(gone, "image"), favours).Advise(remedy))
	}
	return cautions
}

// sameTarget reports whether an example of a run with these classes or targets has the value that it has today.
func (r *Comparison) sameTarget(names []string, then crossval.Example, now target.Value) bool {
	for k, value := range then.Values {
		if i := slices.Index(r.images.classNames, names[k]); i >= 0 && now.Numbers[i] != value {
			return false
		}
	}
	sorted := func(classes []int32, names []string) []string {
		return slices.Sorted(slices.Values(lists.Map(classes, func(class int32) string { return names[class] })))
	}
	return slices.Equal(sorted(then.Labels, names), sorted(now.Classes, r.images.classNames))
}

// unequalFolds cautions if the folds of one run have trained on more images than those of the other.
func (r *Comparison) unequalFolds() notice.List {
	a, b := r.Older.folds, r.Newer.folds
	if a == nil || b == nil || a.Folds == b.Folds {
		return nil
	}
	return notice.List{notice.Cautionf("unequal_folds", "The old run has %d folds and the new one %d. More folds train on more images, which favours their run.", a.Folds, b.Folds).
		Advise("Give both the same --folds.")}
}
