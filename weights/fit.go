package weights

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"gorgonia.org/tensor"

	"convoy/internal/text/printable"
	"convoy/nn"
)

// report says what became of the layers of a network and of a file.
type report struct {
	taken                                  int
	adapted, head, misfit, missing, unused []string
}

// fit copies the source's layers that fit into a network's params, and returns notes for the
// user. classes are the names of the network's.
func (s *Source) fit(net *nn.Net, params []float32, classes []string) ([]string, error) {
	layers, file := layersOf(net, params), layersIn(s.Weights)
	p, how, err := match(net, layers, file, s.Ordered)
	if err != nil {
		return nil, err
	}
	var r report
	paired := map[*layer]bool{}
	otherClasses := s.Classes != nil && !slices.Equal(s.Classes, classes)
	for _, l := range layers {
		from := p[l]
		paired[from] = true
		switch {
		case from == nil:
			r.missing = append(r.missing, l.name)
		case from.tensor("weight") != nil && slices.Equal(from.dims(), unknownDims): // it may fit
			return nil, from.refuse(*from.tensor("weight"))
		case l.head && (otherClasses || from.dims()[0] != net.Classes()):
			r.head = append(r.head, l.name)
		case !l.fits(from):
			r.misfit = append(r.misfit, fmt.Sprintf("%s (%s, given %s)", l.name, shape(l.dims()), shape(from.dims())))
		default:
			if err := r.take(l, from); err != nil {
				return nil, err
			}
		}
	}
	for _, l := range file {
		switch {
		case paired[l]:
		case l.name == "" || l.tensor("weight") == nil: // such as n_averaged, or a buffer of a whole block
			for _, a := range l.tensors {
				r.unused = append(r.unused, cmp.Or(l.fullName(a), `""`))
			}
		default:
			r.unused = append(r.unused, l.name)
		}
	}
	if r.taken == 0 || 2*r.taken < len(layers)-len(r.head) {
		err := fmt.Errorf("only %d of the network's %d layers with weights fit: name the model that they were trained with, or rename them as `coordinator model summary` shows",
			r.taken, len(layers))
		for _, line := range r.lines() {
			err = errors.Join(err, errors.New("  "+line))
		}
		return nil, err
	}
	return append([]string{fmt.Sprintf("%d of %d layers start from the given weights, matched by %s", r.taken, len(layers), how)}, r.lines()...), nil
}

// check returns an error if a Go program or a file gave tensors that layersIn cannot take.
func (s *Source) check() error {
	seen := map[string]bool{}
	for _, t := range s.Tensors {
		if v := t.Value; v == nil || v.Dtype() != tensor.Float32 || v.Dims() == 0 || v.IsMaterializable() {
			return fmt.Errorf("tensor %q: want a contiguous array of float32", t.Name)
		}
		if seen[t.Name] {
			return fmt.Errorf("tensor %q is given twice: save one of them", t.Name)
		}
		seen[t.Name] = true
	}
	return nil
}

// refuse returns the error for an unread tensor that the network needs.
func (l *layer) refuse(a array) error { return fmt.Errorf("tensor %q: %w", l.fullName(a), a.unread) }

// take copies a layer that fits.
func (r *report) take(l, from *layer) error {
	r.taken++
	for _, to := range l.tensors {
		switch a := from.tensor(to.name); {
		case a == nil:
			r.missing = append(r.missing, l.name+"."+to.name)
			continue
		case a.unread != nil:
			return from.refuse(*a)
		case len(a.values) != len(to.values):
			adapt(to, *a)
			r.adapted = append(r.adapted, fmt.Sprintf("%s (from %d to %d)", l.name, a.dims[1], to.dims[1]))
		default:
			copy(to.values, a.values)
		}
		least := float32(-math.MaxFloat32)
		if to.name == "running_var" {
			least = 0
		}
		for _, v := range to.values {
			if !(v >= least && v <= math.MaxFloat32) {
				return fmt.Errorf("tensor %q has the value %v: the file is damaged or its training diverged; name an earlier checkpoint", from.fullName(to), v)
			}
		}
	}
	for _, a := range from.tensors {
		if l.tensor(a.name) == nil {
			r.unused = append(r.unused, from.fullName(a))
		}
	}
	return nil
}

func (r *report) lines() (lines []string) {
	add := func(title string, names []string) {
		const shown = 12
		text := printable.Text(strings.Join(names[:min(len(names), shown)], ", "))
		if len(names) > shown {
			text += fmt.Sprintf(" and %d more", len(names)-shown)
		}
		if len(names) > 0 {
			lines = append(lines, title+": "+text)
		}
	}
	add("adapted to the images' channels", r.adapted)
	add("new, because the classes differ", r.head)
	add("new, because the shapes differ", r.misfit)
	add("new, because no weights are given", r.missing)
	add("given, but not used", r.unused)
	return lines
}
