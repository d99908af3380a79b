package scoring

import (
	"cmp"
	"image"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/target"
)

// A Mistake is an example with a wrong answer. If the network is confident, the label is often the one
// that is wrong.
type Mistake struct {
	Position
	File   string  // "" if it is not known; see core.Set.Files
	Labels []int32 // the example's classes: one, unless the data is multi-label
	// Class is the predicted class, which the example does not have. If Missed is true, it is a true
	// label that a multi-label model did not predict.
	Class            int
	Missed           bool
	Probability      float64 // of Class
	LabelProbability float64 // of the example's class; 0 for multi-label models
	Margin           float64 // in logits; mistakes are ranked by it

	// A regression model has these for each target. Class is then the target with the largest error in standard
	// deviations, and Margin is that error.
	Truth, Predicted []float64
}

// aboveThreshold returns by how much the score of a class exceeds its threshold.
func aboveThreshold(d target.Decoder, scores []float32, class int) float64 {
	return float64(scores[class]) - float64(d.Threshold(class))
}

// A ranking keeps the most confident mistakes, and of equal ones the first.
type ranking struct {
	most int
	list []Mistake
}

func (r *ranking) add(at Position, mistakes ...Mistake) {
	for _, m := range mistakes {
		m.Position = at
		if r.list = append(r.list, m); len(r.list)/2 >= r.most {
			r.list = r.first()
		}
	}
}

func (r *ranking) first() []Mistake {
	slices.SortStableFunc(r.list, func(a, b Mistake) int { return cmp.Compare(b.Margin, a.Margin) })
	return r.list[:min(r.most, len(r.list))]
}

// nameFiles sets the File of mistakes in a set.
func nameFiles(set *core.Set, mistakes []Mistake) error {
	for i, m := range mistakes {
		files, err := set.Files(m.Split)
		if err != nil {
			return err
		}
		if m.Index < len(files) {
			mistakes[i].File = files[m.Index]
		}
	}
	return nil
}

// Pictures returns the images of mistakes in the set that was evaluated, reduced to at most side
// pixels. It reads them in the set's order, so that a lazy set fetches each shard once.
func Pictures(set *core.Set, mistakes []Mistake, side int) ([]image.Image, error) {
	images, order := make([]image.Image, len(mistakes)), make([]int, len(mistakes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(mistakes[a].Split, mistakes[b].Split), mistakes[a].Index-mistakes[b].Index)
	})
	var photo core.Photo
	for _, i := range order {
		mistakes[i].read(set, &photo)
		images[i] = imageOf(photo, side)
	}
	return images, set.Err()
}
