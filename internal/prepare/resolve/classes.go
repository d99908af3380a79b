package resolve

import (
	"fmt"
	"maps"
	"slices"

	"convoy/internal/formats/classnames"
	"convoy/job"
)

// canonicalClassSettings returns the job's class weights and positive class, with the class names spelled
// exactly as in the dataset.
func canonicalClassSettings(f job.File, classes []string) (*job.Spelling, error) {
	weights, err := canonicalClassWeights(f.ClassWeights, classes)
	if err != nil {
		return nil, f.Errorf("class_weights", "%w", err)
	}
	positive, err := canonicalPositiveClass(f.Positive, classes)
	if err != nil {
		return nil, f.Errorf("positive", "%w", err)
	}
	return &job.Spelling{ClassWeights: weights, Positive: positive}, nil
}

// canonicalClassWeights returns w keyed by the dataset's exact class names, because workers look up the
// weights by exact match.
func canonicalClassWeights(w job.ClassWeights, classes []string) (job.ClassWeights, error) {
	if len(w.InOrder) > 0 {
		return classWeightsByName(w.InOrder, classes)
	}
	if len(w.ByName) == 0 {
		return w, nil
	}
	given, byName := slices.Sorted(maps.Keys(w.ByName)), map[string]float32{}
	for i, class := range (classnames.List{Names: classes}).Match(given) {
		name := given[i]
		if class != classnames.Unknown {
			name = classes[class]
		}
		if _, twice := byName[name]; twice {
			return w, fmt.Errorf("class_weights gives class %q in two spellings: remove one", name)
		}
		byName[name] = w.ByName[given[i]]
	}
	w.ByName = byName
	return w, w.CheckNames(classes)
}

// classWeightsByName converts a list of weights in class order to a map from class name to weight.
func classWeightsByName(weights []float32, classes []string) (w job.ClassWeights, _ error) {
	if len(weights) != len(classes) {
		return w, fmt.Errorf("class_weights lists %d weights, but the data set has %d classes: give one for each", len(weights), len(classes))
	}
	w.ByName = map[string]float32{}
	for class, name := range classes {
		w.ByName[name] = weights[class]
	}
	return w, nil
}

// canonicalPositiveClass returns the name of a binary task's positive class as the dataset spells it. For any
// other number of classes it returns name unchanged, and job.File.Fits rejects the job later.
func canonicalPositiveClass(name string, classes []string) (string, error) {
	if name == "" || len(classes) != 2 {
		return name, nil
	}
	class := classnames.List{Names: classes}.Match([]string{name})[0]
	if class == classnames.Unknown {
		return name, fmt.Errorf("positive: the data set has no class %.80q: name %q or %q", name, classes[0], classes[1])
	}
	return classes[class], nil
}
