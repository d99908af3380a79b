package weights

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/modelfile"
	"convoy/nn"
)

// pairs maps layers of a network to layers of a file. They need not fit.
type pairs map[*layer]*layer

func (p pairs) fitting() (n int) {
	for to, from := range p {
		if to.fits(from) {
			n++
		}
	}
	return n
}

const matchedByName = "name"

// timmsExcitation gives the convolutions of a listed squeeze_excite the names that timm has for them.
var timmsExcitation = strings.NewReplacer(".fc1", ".conv_reduce", ".fc2", ".conv_expand")

// match pairs layers by name. It pairs them by order instead if more layers fit that way and
// no name contradicts it. The names of the file must be spelled.
func match(net *nn.Net, layers, file []*layer, ordered bool) (p pairs, how string, err error) {
	named := map[string]*layer{}
	for _, l := range file {
		name := l.spelled
		if other := named[name]; other != nil {
			return nil, "", fmt.Errorf("%q and %q name the same layer: save one of them", other.name, l.name)
		}
		named[name] = l
	}
	forms := []func(string) string{strings.Clone, modelfile.Sectioned(net), timmsExcitation.Replace}
	for _, prefix := range prefixes(file) {
		for _, form := range forms {
			next := byName(layers, func(name string) *layer { return named[prefix+form(name)] })
			if len(p) == 0 || next.fitting() > p.fitting() {
				p = next
			}
		}
	}
	inOrder := byOrder(layers, file, ordered)
	for to, from := range p {
		if !numbered(to.name) && to.fits(from) && inOrder[to] != from {
			return p, matchedByName, nil
		}
	}
	if inOrder.fitting() > p.fitting() {
		return inOrder, "order and shape", nil
	}
	return p, matchedByName, nil
}

// byExactName pairs layers without respelling the file's names, which a list of layers may have too.
// It returns nil unless all main layers fit that way, and the file has the names of the others.
func byExactName(layers, file []*layer) pairs {
	named, p := map[string]*layer{}, pairs{}
	for _, l := range file {
		named[l.name] = l
	}
	for _, l := range layers {
		from := named[l.name]
		if from == nil || l.main && !l.fits(from) {
			return nil
		}
		p[l] = from
	}
	if len(p) < len(file) && numbered(layers[0].name) { // the numbers may agree by chance
		return nil
	}
	return p
}

// prefixes returns "" and the beginnings that more than half of a file's layers share. A
// module that wraps a network adds one, such as "model." or "backbone.".
func prefixes(file []*layer) []string {
	list, count := []string{""}, map[string]int{}
	for _, l := range file {
		name := l.spelled
		for i, c := range name {
			if c != '.' {
				continue
			}
			if count[name[:i]]++; count[name[:i]] == len(file)/2+1 {
				list = append(list, name[:i+1])
			}
			if numbered(name[i+1:]) { // a block in a sequence wraps no network
				break
			}
		}
	}
	return list
}

// byName pairs layers of equal names. If the file lacks a numbered layer, it counts
// differently, and later numbers would match only by chance.
func byName(layers []*layer, find func(name string) *layer) pairs {
	p, inStep := pairs{}, true
	for _, l := range layers {
		switch from := find(l.name); {
		case from == nil:
			inStep = inStep && (l.whitens || !numbered(l.name))
		case inStep || !numbered(l.name):
			p[l] = from
		}
	}
	return p
}

// byOrder pairs the nth convolution with the nth convolution, and so normalisations and fully
// connected layers. It returns nil unless the file has the same network, except for the head
// and for sizes that follow from the image's.
func byOrder(layers, file []*layer, ordered bool) pairs {
	p, position := pairs{}, positionsOf(file)
	for rank := 1; rank <= 4; rank++ {
		to, from := ofRank(layers, rank), ofRank(file, rank)
		if n := len(from); len(to) == n+1 && to[n].head {
			to = to[:n]
		}
		if len(to) != len(from) || !ordered && !sortByPosition(from, position) {
			return nil
		}
		for i, l := range to {
			flattens := rank == 2 && i == 0 && l.dims()[0] == from[i].dims()[0]
			if !l.fits(from[i]) && !l.head && !flattens {
				return nil
			}
			p[l] = from[i]
		}
	}
	return p
}

// ofRank returns the layers whose weights have a number of dimensions.
func ofRank(layers []*layer, rank int) []*layer {
	return slices.DeleteFunc(slices.Clone(layers), func(l *layer) bool {
		return l.auxiliary || len(l.dims()) != rank || l.tensor("weight") == nil && l.tensor("running_mean") == nil
	})
}

// sortByPosition sorts layers by name. It returns false if only the alphabet orders two layers of
// one shape, because nothing would show if they were swapped.
func sortByPosition(layers []*layer, position map[*layer][]string) bool {
	slices.SortStableFunc(layers, func(a, b *layer) int {
		order, _ := comparePositions(position[a], position[b])
		return order
	})
	last := map[string]*layer{} // by shape
	for _, l := range layers {
		if before := last[shape(l.dims())]; before != nil {
			if _, certain := comparePositions(position[before], position[l]); !certain {
				return false
			}
		}
		last[shape(l.dims())] = l
	}
	return true
}
