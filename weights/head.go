package weights

import (
	"slices"

	"convoy/data"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/outputs"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/job"
)

// head says which outputs of a given classifier the classes of a job start from. The zero value takes
// a classifier of the right size as it is.
type head struct {
	renewed bool // all classes are new
	// rows has the given output for each class, or classnames.Unknown. It applies to a classifier with
	// that many outputs.
	rows    []int32
	outputs int
	scales  []target.Scale // for regression: with which the given head answers for each target
	note    notice.Notice  // says how the classes were matched, if the classifier is taken
}

// headFor matches the classes of a data set with those of the source.
func (s *Source) headFor(m data.Manifest) head {
	names := m.NamesOfClasses()
	h := head{outputs: len(s.Classes)}
	switch {
	case !m.Kind().Has(target.Classes):
		return s.regressionHead(m)
	case s.Scales != nil:
		return head{renewed: true}
	case slices.Equal(s.Classes, names):
		return head{}
	case s.Classes == nil && s.Converted != nil: // its outputs return to the module in this order
		if rows := classnames.ByValue(len(names), names); !slices.IsSorted(rows) {
			return head{note: notice.Notef("outputs_by_order", "the module's outputs are in the order of the labels as text, as with ImageFolder: %s", listed(names))}
		}
		return head{}
	case s.Classes == nil:
		// Convoy sorts labels as text, whereas other programs train output k for label k.
		if h.rows = classnames.ByValue(len(names), names); h.rows == nil || s.ownOrder {
			return head{note: notice.Notef("matched_by_position", "the given classifier has no names of classes, so its outputs are matched by position")}
		}
		if slices.IsSorted(h.rows) {
			return head{}
		}
		h.outputs, h.note = len(names), notice.Notef("matched_by_value", "the given classifier has no names of classes, so its outputs are matched with the labels by value")
		return h
	case m.ClassNames == nil && len(names) != len(s.Classes): // their numbers agree by chance
		return head{renewed: true}
	}
	h.rows = classnames.List{Names: s.Classes, IDs: s.Aliases, Synonyms: !s.ownOrder}.Match(names)
	var fresh []string
	for class, row := range h.rows {
		if row == classnames.Unknown {
			fresh = append(fresh, names[class])
		}
	}
	kept := len(names) - len(fresh)
	if kept == 0 || 2*kept < min(len(names), h.outputs) { // it is another task, as with one flower that ImageNet has too
		return head{renewed: true}
	}
	h.note = notice.Notef("matched_by_name", "%d of %d classes start from the given classifier, matched by name", kept, len(names))
	if len(fresh) > 0 {
		h.note.Text += "; new: " + listed(fresh)
	}
	return h
}

// KnowsTask reports whether the weights were trained for most of the classes or targets of a data set.
func (s *Source) KnowsTask(m data.Manifest) bool {
	return !s.headFor(m).renewed && (s.Classes != nil || s.recipe.Data.Classes == m.Classes)
}

// keepsHead reports whether a layer of the classifier starts from a file's layer.
func (t recipient) keepsHead(from *layer) bool {
	if t.classes.rows == nil {
		return !t.classes.renewed && from.dims()[0] == outputs.NumHeadOutputs(t.net)
	}
	mixing := 0 // in a second such layer, as in NiN, the columns would have to move too
	for _, other := range t.layers {
		if other.head && len(other.dims()) > 1 {
			mixing++
		}
	}
	return mixing == 1 && from.dims()[0] == t.classes.outputs && outputs.NumHeadOutputs(t.net) == t.net.Classes()
}

// takesHead reports whether the classifier starts from given weights.
func (p *mapping) takesHead() bool {
	return slices.ContainsFunc(p.layers, func(l *layer) bool { return l.head && p.taken[l] != nil })
}

// opposes reports whether the source and a recipe each have one logit, but for different classes.
func (s *Source) opposes(r job.Recipe) bool {
	given, hasOne := outputs.SingleLogitClass(s.recipe.Layers)
	wanted, wantsOne := outputs.SingleLogitClass(r.Layers)
	return hasOne && wantsOne && given != wanted
}

// logitNotes says which class a network's one logit stands for, unless that is label 1.
func logitNotes(r job.Recipe, classes []string) notice.List {
	if class, ok := outputs.SingleLogitClass(r.Layers); ok && classes[class] != "1" {
		return notice.List{notice.Notef("one_logit", "the network has one output, which is high for the class %.80q and low for %.80q", classes[class], classes[1-class])}
	}
	return nil
}

// asGiven returns a layer with the shapes that a file must have for it.
func (h head) asGiven(l *layer) *layer {
	if !l.head || h.rows == nil {
		return l
	}
	given := *l
	given.first, given.tensors = false, slices.Clone(l.tensors)
	for i, a := range given.tensors {
		if hasClassRows(a.name) {
			given.tensors[i].dims = append([]int{h.outputs}, a.dims[1:]...)
		}
	}
	return &given
}
