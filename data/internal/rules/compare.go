package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"convoy/data/internal/dataset"
	"convoy/data/internal/labels"
	"convoy/data/internal/sheet"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// proposal is what one reader takes a set's files to mean.
type proposal struct {
	source string          // of the labels, such as "the folder names"
	flags  reading.Reading // that choose it
	size   int             // the number of images that it explains
	// views returns the labels. A table has a view for each column that may hold them.
	views  func() []view
	list   func() (*listing, error)
	deeper *reading.Doubt // as in listing

	plausible bool // the labels look like classes, not like storage or credits
	customary bool // it is the reading of inventory.customary, on which digests depend
	firm      bool // its class names stand if another reading only renames the classes
	sure      bool // a heading or an ending says that these are labels
	heldOut   bool // it has no training examples
	guessed   bool // the user must confirm it even if it has no rival
	byRows    bool // rows name its images one by one, so none is there by accident
	confirmed bool // compare has found another reading with the same classes
}

// view has the label of each image, by path.
type view map[string]string

// A reading that explains less than one image in minorShare of another's is no rival to it.
const minorShare = 5

// compare returns the readings that remain in question, the likeliest first. A reading drops out if
// another is more plausible, explains far more, or gives the same labels. Nothing else chooses
// among readers.
func compare(all []*proposal) (left []*proposal) {
	for _, p := range slices.SortedStableFunc(slices.Values(all), likelier) {
		if len(left) == 0 {
			left = append(left, p)
			continue
		}
		lead := left[0]
		weaker := lead.plausible && !p.plausible
		switch {
		case weaker && p.customary && !p.heldOut: // only clear evidence changes a digest
			how := relate(lead, p)
			if sole := len(lead.views()) == 1; sole && how == same {
				left[0], p.confirmed = p, true
			} else if sole && how == equivalent || p.size > minorShare*lead.size {
				left = append(left, p)
			}
		case weaker, minorShare*p.size < lead.size:
		case !slices.ContainsFunc(left, func(q *proposal) bool { return q.absorbs(p) }):
			left = append(left, p)
		}
	}
	return left
}

func likelier(a, b *proposal) int {
	weight := func(p *proposal) (w int) {
		for _, is := range []bool{p.plausible, p.customary, p.firm} {
			w *= 2
			if is {
				w++
			}
		}
		return w
	}
	return cmp.Or(weight(b)-weight(a), b.size-a.size)
}

// absorbs reports whether other says nothing against p.
func (p *proposal) absorbs(other *proposal) bool {
	how := relate(p, other)
	agrees := (how == same || how == equivalent && p.firm) && other.size <= minorShare*p.size
	p.confirmed = p.confirmed || agrees
	return agrees || how == disjoint && other.heldOut
}

// relation says how two readings label the images that both explain.
type relation int

const (
	disjoint   relation = iota // there are no such images
	different                  // the classes have other images
	equivalent                 // the classes have the same images under other names
	same
)

// relate compares two readings. One column that repeats a sure reading suffices, but two tables
// with undecided columns must agree in all.
func relate(a, b *proposal) (how relation) {
	first, second := a.views(), b.views()
	if len(first) > len(second) {
		first, second = second, first
	}
	if len(first) == 0 {
		return disjoint
	}
	return slices.Min(lists.Map(first, func(v view) relation { return slices.Max(lists.Map(second, v.relate)) }))
}

func (v view) relate(other view) relation {
	to, from := map[string]string{}, map[string]string{}
	for path, a := range v {
		if b, both := other[path]; both {
			if a, b = labels.Fold(a), labels.Fold(b); cmp.Or(to[a], b) != b || cmp.Or(from[b], a) != a {
				return different
			}
			to[a], from[b] = b, a
		}
	}
	if len(to) == 0 {
		return disjoint
	}
	how := same
	for a, b := range to {
		if a != b && from[a] != "" && !sheet.IsNumber(a) { // the cats are called dogs
			return different
		} else if a != b {
			how = equivalent
		}
	}
	return how
}

// counts returns the number of images with each label.
func (v view) counts() map[string]int {
	counts := map[string]int{}
	for _, label := range v {
		counts[label]++
	}
	return counts
}

// choice describes p to the user. The set has total images.
func (p *proposal) choice(total int) reading.Choice {
	meaning := "the labels are in " + p.source
	if views := p.views(); len(views) == 1 {
		names := slices.Sorted(maps.Keys(views[0].counts()))
		meaning += " (" + dataset.FirstOf(lists.Map(names, func(name string) string { return fmt.Sprintf("%.40s", name) })) + ")"
		if n := total - p.size; n > 0 {
			meaning += ", which leaves " + text.NumberOf(n, "image") + " unused"
		}
	}
	return reading.Choice{Meaning: meaning, Add: p.flags, Assumed: p.customary}
}
