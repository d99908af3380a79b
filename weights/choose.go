package weights

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/models"
)

// choices are the ways in which a source can give weights to a recipient.
type choices struct {
	key   string     // job.Weights.Key
	all   []*mapping // one for each part, the best fit first
	named []*mapping // those that key names
}

func (s *Source) choices(t recipient, key string) (*choices, error) {
	c := &choices{key: key}
	for _, part := range s.parts() {
		p, err := mappingOf(t, part)
		if err != nil {
			return nil, err
		}
		// In a block of another network, such as layer1.0, a layer or two fit by chance.
		if part.prefix == "" || p.flaw() == "" || 2*len(p.taken) > len(part.file) && len(part.file) > 4 || part.is(key) {
			c.all = append(c.all, p)
		}
	}
	slices.SortStableFunc(c.all, func(a, b *mapping) int { // in a tie, the narrower part names the network
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(len(b.paired), len(a.paired)), cmp.Compare(len(b.prefix), len(a.prefix)))
	})
	// A key may leave out its beginning, as encoder_q does of state_dict.encoder_q.
	if c.named = where(c.all, func(p *mapping) bool { return strings.HasPrefix(path(p.key()), path(key)) }); len(c.named) == 0 {
		c.named = where(c.all, func(p *mapping) bool { return p.under(key) })
	}
	if len(c.named) == 0 {
		return nil, fmt.Errorf("model.weights_key %q is not in the file: %s", key, c.offer())
	}
	return c, nil
}

func where(mappings []*mapping, is func(*mapping) bool) []*mapping {
	return slices.DeleteFunc(slices.Clone(mappings), func(p *mapping) bool { return !is(p) })
}

// networks returns the mappings that fit, one for each network. If none does, it returns those that
// come closest.
func networks(mappings []*mapping) (distinct []*mapping) {
	fitting := where(mappings, func(p *mapping) bool { return p.flaw() == "" })
	if len(fitting) == 0 {
		fitting = where(mappings, func(p *mapping) bool { return p.size == mappings[0].size && p.size > 0 })
	}
	used := map[*layer]bool{}
	for _, p := range fitting {
		if !slices.ContainsFunc(p.layers, func(l *layer) bool { return used[p.taken[l]] }) {
			distinct = append(distinct, p)
			for _, from := range p.taken {
				used[from] = true
			}
		}
	}
	return distinct
}

// choose returns the mapping that a new job takes: that of the key, the average, the usual one, or
// the only one that fits.
func (c *choices) choose() (*mapping, error) {
	left := networks(c.named)
	if len(left) == 0 {
		return nil, c.refuse(c.named[0])
	}
	prefer := func(is func(*mapping) bool) {
		if some := where(left, is); len(some) > 0 {
			left = some
		}
	}
	prefer(func(p *mapping) bool { return c.key != "" && path(p.key()) == path(c.key) })
	prefer(func(p *mapping) bool { return p.withoutStatistics() == nil && !p.neverAveraged() })
	for _, key := range averageKeys {
		prefer(func(p *mapping) bool { return p.under(key) })
	}
	prefer(func(p *mapping) bool { return p.usual })
	p := left[0]
	if p.flaw() != "" && !p.partial {
		return nil, c.refuse(p)
	}
	if len(left) > 1 {
		return nil, fmt.Errorf("the file has several networks that fit: choose one of %s with --weights-key (model.weights_key)", keysOf(networks(c.named)))
	}
	err := p.usable()
	if others := c.besides(p); err != nil && len(others) > 0 {
		err = fmt.Errorf("under the key %s, %w; model.weights_key can choose %s", keysOf(left), err, keysOf(others))
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

func keysOf(mappings []*mapping) string {
	keys := lists.Map(mappings, (*mapping).key)
	slices.Sort(keys)
	return listed(slices.Compact(keys))
}

// besides returns the file's other networks that fit.
func (c *choices) besides(p *mapping) []*mapping {
	others := where(c.all, func(q *mapping) bool { return q != p && q.flaw() == "" })
	if p.flaw() != "" {
		return networks(others)
	}
	return networks(append([]*mapping{p}, others...))[1:]
}

// offer says which keys the file has.
func (c *choices) offer() string {
	some := networks(c.all)
	if len(some) == 0 {
		some = where(c.all, func(p *mapping) bool { return p.prefix == "" })
	}
	if len(some) == 1 {
		return "it has one network, so leave the key out"
	}
	return "choose one of " + keysOf(some)
}

// refuse explains why a mapping is not enough.
func (c *choices) refuse(p *mapping) error {
	cause := fmt.Sprintf("only %d of the network's %d layers with weights fit", len(p.taken), len(p.layers))
	remedy := "name the model that the weights were trained with, or rename them as `coordinator model summary` shows"
	switch {
	case len(p.taken) == 0:
	case slices.ContainsFunc(p.layers, func(l *layer) bool { return l.main && p.taken[l] == nil }):
		cause += ", and " + p.flaw()
	default:
		cause, remedy = p.flaw(), "name a file of the network's state_dict, which has them"
	}
	if others := c.besides(p); len(others) > 0 {
		remedy = "set model.weights_key to " + keysOf(others)
	} else if names := modelsFor(c.named); names != "" {
		remedy = "the weights are those of " + names + ", so name that model"
	}
	if len(p.taken) > 0 && !p.whole {
		remedy += "; model.weights_partial=true starts with what fits"
	}
	return withLines(fmt.Errorf("%s: %s", cause, remedy), p.lines(p.file).Lines())
}

// withLines puts indented lines below an error. A line break within one error would be escaped.
func withLines(err error, lines []string) error {
	for _, line := range lines {
		err = errors.Join(err, errors.New("  "+line))
	}
	return err
}

// modelsFor names the models that would take all convolutions of the part of one of the mappings.
func modelsFor(mappings []*mapping) string {
	var names []string
	for _, m := range models.All() {
		t, ok := sketch(m)
		if ok && slices.ContainsFunc(mappings, func(other *mapping) bool {
			if more := len(ofRank(t.layers, 4)) - len(ofRank(other.file, 4)); more != 0 && more != 1 { // a head may be a convolution
				return false
			}
			p, err := mappingOf(t, other.part)
			return err == nil && len(p.missing)+len(p.misfit) == 0 && !p.leavesConvolutions()
		}) {
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, " or ")
}

// takenNote names the note that says which of a file's networks a mapping takes.
const takenNote = "chosen_network"

// notes says what a mapping takes, and what it leaves.
func (c *choices) notes(p *mapping) notice.List {
	onlyHeadIsNew := !slices.ContainsFunc(p.layers, func(l *layer) bool { return p.taken[l] == nil && !l.head })
	count := notice.Notef("given_layers", "%d of %d layers start from the given weights, matched by %s", len(p.taken), len(p.layers), p.how)
	var notes notice.List
	left, file := c.besides(p), slices.Clone(p.all)
	for _, q := range left { // their layers need no list
		theirs := map[*layer]bool{}
		for _, l := range q.file {
			theirs[l] = !strings.HasPrefix(p.prefix, q.prefix)
		}
		file = slices.DeleteFunc(file, func(l *layer) bool { return theirs[l] })
	}
	for _, q := range c.all { // dictionaries with other networks
		if q.prefix == "" && q.dictionary != p.dictionary && len(ofRank(q.file, 2))+len(ofRank(q.file, 4)) > 0 &&
			!slices.ContainsFunc(left, func(o *mapping) bool { return o.dictionary == q.dictionary }) {
			left = append(left, q)
		}
	}
	if len(left) > 0 {
		taken := printable.Text(p.key())
		if slices.ContainsFunc(averageKeys, p.under) {
			taken += " (averaged weights)"
		}
		notes = append(notes, notice.Notef(takenNote, "taken from the file: %s; left: %s; model.weights_key chooses", taken, keysOf(left)))
	}
	lines := p.lines(file)
	for _, line := range lines.Named(newLayers) {
		count.Text += "; " + line.Text
	}
	notes = slices.Concat(notes, notice.List{count.DetailIf(onlyHeadIsNew && len(p.misfit) == 0)}, lines.Without(newLayers))
	if p.takesHead() {
		notes.Add(p.classes.note)
	}
	if flaw := p.flaw(); flaw != "" {
		notes = append(notes, notice.Notef("partial_weights", "the weights are partial: %s", flaw))
	}
	if p.leavesConvolutions() {
		if names := modelsFor([]*mapping{p}); names != "" {
			notes = append(notes, notice.Cautionf("weights_of_other_model", "the weights are those of %s, and compute something else without its other layers", names).Advise("name that model"))
		}
	}
	return notes
}
