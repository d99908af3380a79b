package verify

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"

	"convoy/api"
	"convoy/job"
)

// A Side is one of two records that are compared.
type Side struct {
	Recipe []byte                           // canonical; empty if not known
	Rows   iter.Seq2[*api.LedgerRow, error] // of the ledger, from step 0 on
}

// A Comparison is the result of comparing runs a and b.
type Comparison struct {
	// Recipe has the keys that differ between the recipes. RecipesKnown tells whether both
	// recipes are known.
	Recipe       []job.KeyDifference
	RecipesKnown bool
	StepsA       int // number of recorded steps
	StepsB       int
	// BeforeA and BeforeB are the numbers of steps that only one run can have, because the
	// other continues from a later state.
	BeforeA, BeforeB int
	// First is the first step that differs, nil if there is none. Chains depend on the
	// recipe, so they are only compared if the recipes are equal. Digests of states are
	// compared if both runs have them.
	First *Difference

	unpaired int // a final test, in whose place the other run trains on
}

// Equal reports whether there is no difference in the recipes and the common steps.
func (c Comparison) Equal() bool { return len(c.Recipe) == 0 && c.First == nil }

// Common returns the number of steps that both runs have.
func (c Comparison) Common() int {
	return max(0, min(c.StepsA-c.BeforeA, c.StepsB-c.BeforeB)-c.unpaired)
}

// Diff compares the recipes of two runs, and then their steps. It ignores which workers
// computed a step, and when. If one run continues another, it compares steps by their place
// in the training.
func Diff(a, b Side) (Comparison, error) {
	c := Comparison{RecipesKnown: len(a.Recipe) > 0 && len(b.Recipe) > 0}
	var err error
	if c.RecipesKnown {
		if c.Recipe, err = job.Differences(a.Recipe, b.Recipe); err != nil {
			return c, err
		}
	}
	nextA, stopA := iter.Pull2(a.Rows)
	defer stopA()
	nextB, stopB := iter.Pull2(b.Rows)
	defer stopB()
	first := max(overall(a.Recipe), overall(b.Recipe))
	c.BeforeA, c.BeforeB = first-overall(a.Recipe), first-overall(b.Recipe)
	if err := errors.Join(skip(nextA, &c.StepsA, c.BeforeA), skip(nextB, &c.StepsB, c.BeforeB)); err != nil {
		return c, err
	}
	for {
		rowA, moreA, err := next(nextA, &c.StepsA)
		if err != nil {
			return c, err
		}
		rowB, moreB, err := next(nextB, &c.StepsB)
		if err != nil {
			return c, err
		}
		if !moreA && !moreB {
			return c, nil
		}
		if moreA && moreB && rowA.Final != rowB.Final {
			c.unpaired++
		} else if moreA && moreB && c.First == nil {
			c.First = part(rowA, rowB, c.RecipesKnown && len(c.Recipe) == 0)
		}
	}
}

// overall returns the place of a run's first step in the training; 0 if the recipe is not known
// or from another release.
func overall(recipe []byte) int {
	r, err := job.ParseRecipe(recipe)
	if err != nil {
		return 0
	}
	return r.Sequence().Overall(0)
}

// skip pulls up to n rows.
func skip(pull func() (*api.LedgerRow, error, bool), steps *int, n int) error {
	for *steps < n {
		if _, more, err := next(pull, steps); !more || err != nil {
			return err
		}
	}
	return nil
}

// next pulls a row, which must belong to the next step.
func next(pull func() (*api.LedgerRow, error, bool), steps *int) (row *api.LedgerRow, more bool, err error) {
	row, err, more = pull()
	if !more || err != nil {
		return nil, false, err
	}
	if row.GetStep() != uint64(*steps) {
		return nil, false, fmt.Errorf("row of step %d where step %d is due", row.GetStep(), *steps)
	}
	*steps++
	return row, true, nil
}

// part returns the differences between two rows of one step, nil if there are none.
func part(a, b *api.LedgerRow, chains bool) *Difference {
	fields := slices.DeleteFunc(compare(a, b), func(f Field) bool {
		return f.Name == resultChain && !chains || f.Name == stateDigest && (f.A == "" || f.B == "")
	})
	return differenceOf(int(a.GetStep()), fields)
}

// A Difference is a step whose values differ between two records.
type Difference struct {
	Step   int
	Field          // the most informative one
	Others []Field // the others that differ
}

// A Field is a value of a step in two records. Its name is that of the ledger's JSON. Digests
// are written in hex, numbers in decimal. The digest of a state is of the one before the
// step.
type Field struct{ Name, A, B string }

// The names of the fields that are not alike in everything.
const (
	stateDigest = "state_digest"
	resultChain = "chain"
)

// compare returns the differences between two rows of one step, the most informative first. It
// ignores which workers computed the step, and when.
func compare(a, b *api.LedgerRow) []Field {
	var fields []Field
	add := func(same bool, f Field) {
		if !same {
			fields = append(fields, f)
		}
	}
	digests := func(name string, a, b []byte) {
		add(bytes.Equal(a, b), Field{name, hex.EncodeToString(a), hex.EncodeToString(b)})
	}
	count := func(name string, a, b uint32) {
		add(a == b, Field{name, strconv.FormatUint(uint64(a), 10), strconv.FormatUint(uint64(b), 10)})
	}
	digests(stateDigest, a.GetStateDigest(), b.GetStateDigest())
	digests("gradient_digest", a.GetGradientDigest(), b.GetGradientDigest())
	x, y := a.GetLossSum(), b.GetLossSum()
	add(math.Float64bits(x) == math.Float64bits(y), Field{"loss_sum", float(x), float(y)})
	count("correct", a.GetCorrect(), b.GetCorrect())
	count("top5", a.GetTop5(), b.GetTop5())
	count("examples", a.GetExamples(), b.GetExamples())
	fields = append(fields, compareMeasured(a.GetMeasured(), b.GetMeasured())...)
	digests(resultChain, a.GetChain(), b.GetChain())
	count("epoch", a.GetEpoch(), b.GetEpoch())
	flag := func(name string, a, b bool) { add(a == b, Field{name, strconv.FormatBool(a), strconv.FormatBool(b)}) }
	flag("evaluation", a.GetEvaluation(), b.GetEvaluation())
	flag("validation", a.GetValidation(), b.GetValidation())
	flag("final", a.GetFinal(), b.GetFinal())
	return fields
}

// differenceOf returns the fields as a Difference, nil if there are none.
func differenceOf(step int, fields []Field) *Difference {
	if len(fields) == 0 {
		return nil
	}
	return &Difference{Step: step, Field: fields[0], Others: fields[1:]}
}

// float returns the shortest decimal that parses to the same number.
func float(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
