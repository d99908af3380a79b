package job

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/digest"
	"convoy/internal/lists"
)

// A RateChange scales the schedule's learning rates from the end of an epoch on. It replaces the
// change before it, so a rate can return from 0. A script's epoch loop records its decisions as such
// changes, and the job file then repeats the run without the script.
type RateChange struct {
	// After is the number of epochs that have been trained when the change takes effect.
	After int `json:"after"`
	// Factor multiplies the rates that the schedule gives.
	Factor float32 `json:"factor"`
	// Divisor, unless it is 0, divides Factor. The quotient of two float32 values can turn a constant rate into
	// any other exactly, whereas Factor alone may miss it by the last bit.
	Divisor float32 `json:"divisor,omitempty"`
	// LRFactors, unless it is empty, replaces the LRFactor of each of the job's parameter groups.
	LRFactors []float32 `json:"lr_factors,omitempty"`
}

const someRateChange = "{after: 1, factor: 0.1}"

// String returns the change as a job file has it.
func (c RateChange) String() string {
	groups := textIf(len(c.LRFactors) > 0, ", lr_factors: ["+strings.Join(lists.Map(c.LRFactors, short), ", ")+"]")
	return fmt.Sprintf("{after: %d, factor: %s%s%s}", c.After, short(c.Factor), textIf(c.Divisor != 0, ", divisor: "+short(c.Divisor)), groups)
}

func (c RateChange) scale() float64 { return float64(c.Factor) / float64(cmp.Or(c.Divisor, 1)) }

func (c RateChange) equal(other RateChange) bool {
	same := func(a, b float32) bool { return math.Float32bits(a) == math.Float32bits(b) } // -0 has its own text
	return c.After == other.After && same(c.Factor, other.Factor) && same(c.Divisor, other.Divisor) && slices.EqualFunc(c.LRFactors, other.LRFactors, same)
}

// A job's changes may have a size of maxChangesSize. Each has the size changeSize, and one more for each of its
// LRFactors. A unit takes at most 17 bytes of text, so the recipe fits into half of a safetensors header.
const (
	maxChangesSize = 400_000
	changeSize     = 5
)

// MaxLoopEpochs returns the number of epochs for which the job can record a change of all its rates.
func (f File) MaxLoopEpochs() int { return maxChangesSize / (changeSize + len(f.ParameterGroups)) }

// ChangesBytes returns the length of the changes' text in the recipe and the job file together.
func (s Schedule) ChangesBytes() int {
	return len(changesInRecipe.write(s.Changes)) + len(changesInFile.write(s.Changes))
}

// changesBefore returns the changes that take effect before a point of the training, which has perEpoch
// such points in each epoch.
func (s Schedule) changesBefore(point, perEpoch int) []RateChange {
	return s.Changes[:sort.Search(len(s.Changes), func(i int) bool { return s.Changes[i].After*perEpoch >= point })]
}

// rateChangeAt returns the change that applies to a batch, which is counted as by
// Sequence.BatchesBefore. Before the first change it returns one that changes nothing.
func (r Recipe) rateChangeAt(batch int) RateChange {
	if past := r.Schedule.changesBefore(batch+1, r.Sequence().BatchesPerEpoch()); len(past) > 0 {
		return past[len(past)-1]
	}
	return RateChange{Factor: 1}
}

// GroupsAt returns the parameter groups with the LRFactor that each has in a batch, which is counted as
// by Sequence.BatchesBefore. The caller must not change the result.
func (r Recipe) GroupsAt(batch int) []ParameterGroup {
	factors := r.rateChangeAt(batch).LRFactors
	if len(factors) == 0 {
		return r.ParameterGroups
	}
	groups := slices.Clone(r.ParameterGroups)
	for i, factor := range factors {
		groups[i].LRFactor = Given(factor)
	}
	return groups
}

// HashAt returns the hash of those settings that determine state t. It leaves out StopAfter, and the
// changes of the rate that take effect at step t or later. So two recipes with the same HashAt(t) have
// the same states up to t, and a job that has reached t can continue with either. For a recipe without
// those two keys it equals Hash.
func (r Recipe) HashAt(t int) digest.Sum {
	seq := r.Sequence()
	r.StopAfter = 0
	r.Schedule.Changes = r.Schedule.changesBefore(seq.Overall(t), seq.PerEpoch())
	return r.Hash()
}

func setRateChanges(f *File, n ast.Node) (err error) {
	f.Schedule.Changes, err = readList("schedule.changes", n, "["+someRateChange+"]", readRateChange)
	return err
}

func readRateChange(name string, n ast.Node) (c RateChange, err error) {
	entries, _ := entriesOf(n) // a value that is no mapping lacks the required keys
	given := map[string]bool{}
	for _, e := range entries {
		key := scalar(e.Key)
		switch path := name + "." + key; {
		case given[key]:
			return c, within{e.Key, fmt.Errorf("key %q is given twice: remove one", path)}
		case e.Value == nil:
			continue
		case key == "after":
			c.After, err = wholeNumber(path, e.Value)
		case key == "factor":
			c.Factor, err = realNumber(path, e.Value)
		case key == "divisor":
			c.Divisor, err = realNumber(path, e.Value)
		case key == "lr_factors":
			c.LRFactors, err = readList(path, e.Value, "[1, 0.1]", realNumber)
		default:
			err = fmt.Errorf("unknown key %q: the keys of a change are after, factor, divisor and lr_factors", clip(path))
		}
		if err != nil {
			return c, inside(e.Value, err)
		}
		given[key] = true
	}
	if !given["after"] || !given["factor"] {
		return c, fmt.Errorf("%s needs after and factor: write a change as %s", name, someRateChange)
	}
	return c, nil
}

// checkRateChanges checks the list by itself.
func checkRateChanges(f *File) error {
	previous, size := -1, 0
	for i, c := range f.Schedule.Changes {
		if c.After <= previous || c.After > maxCount {
			return fmt.Errorf("schedule.changes[%d].after %d: want epochs from 0 on, each later than the one before", i, c.After)
		}
		isWrong := func(v float32) bool { return v < 0 || !finite(v) }
		if isWrong(c.Factor) || isWrong(c.Divisor) || slices.ContainsFunc(c.LRFactors, isWrong) {
			return fmt.Errorf("schedule.changes[%d] is %s: factor, divisor and lr_factors want finite numbers, 0 or more", i, clip(c.String()))
		}
		previous, size = c.After, size+changeSize+len(c.LRFactors)
	}
	if size > maxChangesSize {
		return fmt.Errorf("schedule.changes has the size %d, counting %d for each change and 1 for each of its lr_factors: at most %d", size, changeSize, maxChangesSize)
	}
	return nil
}

// checkChangesFit checks the changes against the job's other keys.
func (f File) checkChangesFit() error {
	if len(f.Schedule.Changes) > 0 && f.Schedule.Type == SchedulePlateau {
		return errors.New("a plateau schedule chooses its own rates, so it takes no schedule.changes: leave one of them out")
	}
	for i, c := range f.Schedule.Changes {
		switch n := len(c.LRFactors); {
		case n == 0:
		case n != len(f.ParameterGroups):
			return fmt.Errorf("schedule.changes[%d] has %d lr_factors, and the job has %d parameter_groups: give one for each group, or none", i, n, len(f.ParameterGroups))
		case len(f.Stages) > 0 || f.LocalSteps > 1:
			return errors.New("with stages or local_steps, schedule.changes can only scale all rates alike: leave out lr_factors")
		}
	}
	return nil
}
