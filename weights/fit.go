package weights

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text/printable"
	"convoy/models"
	"convoy/nn"
)

// recipient is the network that gets weights, and what its job asks of them.
type recipient struct {
	net             *nn.Net
	layers          []*layer
	classes         head
	kind            target.Kind
	keepsStatistics bool
	partial         bool // job.Weights.Partial
	whole           bool // no layer may be new, so partial would not help
	sketched        bool // only the main layers are certain
}

// sketch returns a model as a recipient for unknown data.
func sketch(m models.Model) (_ recipient, ok bool) {
	net, err := m.Build(2, m.Input, nn.Options{})
	if err != nil {
		return recipient{}, false
	}
	layers := layersOf(net, nil)
	layers[0].anyChannels = true
	return recipient{net: net, layers: layers, sketched: true}, true
}

// A mapping says which layers of a recipient get which layers of a part of a file.
type mapping struct {
	recipient
	part
	how    string
	paired pairs
	taken  pairs // those of paired that fit
	size   int   // the values that they get

	extraEpsilon float32 // see zoo.Names

	adapted, head, misfit, missing []string // for the notes
}

func mappingOf(t recipient, from part) (*mapping, error) {
	p := &mapping{recipient: t, part: from, taken: pairs{}}
	if err := p.pair(); err != nil {
		return nil, err
	}
	for _, l := range t.layers {
		switch from := p.paired[l]; {
		case t.sketched && !l.main:
		case from == nil:
			p.missing = append(p.missing, l.name)
		case from.tensor("weight") != nil && slices.Equal(from.dims(), unknownDims): // it may fit, and usable refuses it
			p.take(l, from)
		case l.head && !t.keepsHead(from):
			p.head = append(p.head, l.name)
		case !t.classes.asGiven(l).fits(from):
			p.misfit = append(p.misfit, fmt.Sprintf("%s (%s, given %s)", l.name, shape(l.dims()), shape(from.dims())))
		default:
			p.take(l, from)
		}
	}
	return p, nil
}

// pair decides which layer of the file belongs to each layer of the network.
func (p *mapping) pair() (err error) {
	p.paired, p.how = byExactName(p.layers, p.file), matchedByName
	if p.paired != nil {
		return nil
	}
	extraEpsilon := spell(p.file, p.prefix)
	p.paired, p.how, err = match(p.net, p.layers, p.file, p.ordered)
	if p.how == matchedByName { // a list of layers has no such names, and states its own epsilon
		p.extraEpsilon = extraEpsilon
	}
	return err
}

func (p *mapping) take(l, from *layer) {
	p.taken[l] = from
	for _, to := range l.tensors {
		a := from.tensor(to.name)
		if a == nil {
			p.missing = append(p.missing, l.fullName(to))
			continue
		}
		p.size += to.len()
		if len(a.dims) == 4 && len(to.dims) == 4 && a.dims[1] != to.dims[1] && !p.sketched {
			p.adapted = append(p.adapted, fmt.Sprintf("%s (from %d to %d)", l.name, a.dims[1], to.dims[1]))
		}
	}
}

// maxNew is the share of the main layers' values that may be new, if they come last.
const maxNew = 0.1

// flaw says why the network would not start as the one that was trained. It returns "" if the
// main layers get their weights.
func (p *mapping) flaw() string {
	var all, absent int
	var first, before *layer // the first main layer without weights, and one with weights after it
	for _, l := range p.layers {
		if !l.main {
			continue
		}
		all += l.size()
		if p.taken[l] == nil {
			absent, first = absent+l.size(), cmp.Or(first, l)
		} else if first != nil {
			before = cmp.Or(before, l)
		}
	}
	switch share := float64(absent) / float64(max(all, 1)); {
	case len(p.taken) == 0:
		return "all weights are random"
	case share > maxNew:
		return fmt.Sprintf("%d %% of the parameters before the classifier are random, from %s on", 100*absent/all, first.name)
	case before != nil:
		return fmt.Sprintf("%s is new, so the given layers after it get other inputs than in their training", first.name)
	}
	if l := p.withoutStatistics(); l != nil && p.keepsStatistics {
		return l.name + " gets no running statistics, by which this job normalises"
	}
	return ""
}

// withoutStatistics returns the first batch normalisation that gets weights but no statistics.
func (p *mapping) withoutStatistics() *layer {
	for _, l := range p.layers {
		if from := p.taken[l]; from != nil && l.tensor("running_var") != nil && (from.tensor("running_mean") == nil || from.tensor("running_var") == nil) {
			return l
		}
	}
	return nil
}

// each calls do for the tensors that get values, until it fails.
func (p *mapping) each(do func(l *layer, to array, from *layer, a array) error) error {
	for _, l := range p.layers {
		for _, to := range l.tensors {
			if from := p.taken[l]; from != nil && from.tensor(to.name) != nil {
				if err := do(l, to, from, *from.tensor(to.name)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// usable returns an error if the mapping takes values that are unread or impossible.
func (p *mapping) usable() error {
	return p.each(func(_ *layer, _ array, from *layer, a array) error {
		if a.unread != nil {
			return fmt.Errorf("tensor %q: %w", from.fullName(a), a.unread)
		}
		return from.checkValues(a)
	})
}

func (l *layer) checkValues(a array) error {
	least := float32(-math.MaxFloat32)
	if a.name == "running_var" {
		least = 0
	}
	for _, v := range a.values {
		switch {
		case math.IsInf(float64(v), 0):
			return fmt.Errorf("tensor %q has the value %v: its training diverged, or the value was too large for half precision; name an earlier checkpoint, or one in float32", l.fullName(a), v)
		case !(v >= least):
			return fmt.Errorf("tensor %q has the value %v: the file is damaged or its training diverged; name an earlier checkpoint", l.fullName(a), v)
		}
	}
	return nil
}

// apply writes the values of a usable mapping into the recipient's layers.
func (p *mapping) apply() error {
	return p.each(func(l *layer, to array, from *layer, a array) error {
		if l.head && p.classes.rows != nil && hasClassRows(to.name) {
			CopyClassRows(to.values, a.values, p.classes.rows)
			return nil
		}
		if to.name == "running_var" && p.extraEpsilon > 0 {
			for i, v := range a.values {
				to.values[i] = v + p.extraEpsilon
			}
			return nil
		}
		if len(a.values) == len(to.values) {
			copy(to.values, a.values)
			return nil
		}
		adapt(to, a)
		return from.checkValues(to) // a sum can overflow
	})
}

// unused returns the names of the layers and tensors of file that no layer of the network is
// paired with.
func (p *mapping) unused(file []*layer) (names []string) {
	into := map[*layer]*layer{}
	for to, from := range p.paired {
		into[from] = to
	}
	for _, l := range file {
		to := into[l]
		if to == nil && l.name != "" && l.tensor("weight") != nil {
			names = append(names, l.name)
			continue
		}
		for _, a := range l.tensors { // such as n_averaged, or a buffer of a whole block
			if to == nil || p.taken[to] != nil && to.tensor(a.name) == nil {
				names = append(names, cmp.Or(l.fullName(a), `""`))
			}
		}
	}
	return names
}

// leaves reports whether the part has layers that the network lacks, whose weights have that rank.
func (p *mapping) leaves(rank int) bool {
	n := len(ofRank(p.file, rank))
	for _, from := range p.paired {
		if len(from.dims()) == rank {
			n--
		}
	}
	return n > 0
}

func (p *mapping) leavesConvolutions() bool { return p.leaves(4) }

// lines lists the layers that are not simply taken. file has those that could have been.
func (p *mapping) lines(file []*layer) (lines notice.List) {
	add := func(title notice.Notice, names []string) {
		if len(names) > 0 {
			title.Text += ": " + listed(names)
			lines.Add(title)
		}
	}
	add(notice.Detailf("adapted_channels", "adapted to the images' channels"), p.adapted)
	add(notice.Detailf("new_head", "new, because the %s differ", p.kind.Noun(2)), p.head)
	add(notice.Notef(newLayers, "new, because the shapes differ"), p.misfit)
	add(notice.Notef(newLayers, "new, because no weights are given"), p.missing)
	add(notice.Notef("unused_layers", "given, but not used"), p.unused(file))
	return lines
}

// listed formats the first of some names that come from a file.
func listed(names []string) string { return printable.Text(lists.First(names, 6)) }

// newLayers names the lines on layers that get no weights, although the classes are not the cause.
const newLayers = "new_layers"
