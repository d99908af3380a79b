// Package symmetry finds out whether a data set's images may be mirrored in training.
//
// That is so if the mirror images of each class look like further images of that class. Cats pass, and
// digits, arrows and left hands fail. For each image, the package subtracts the features of its mirror
// image from its own. In a symmetric class these differences have no common direction. In a class with a
// direction, the other images' mean difference tells an image from its mirror image.
//
// For regression, each quarter of a target's values takes the place of a class. A position or an angle gives
// the outer quarters a direction, and a count does not.
//
// Test is that test. MirroredClasses asks a narrower question: whether mirroring turns one class into another.
// That is so if two classes have opposite directions, and look alike apart from them.
//
// The results enter a recipe, so the arithmetic is the same on every machine.
package symmetry

import (
	"cmp"
	"context"
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/target"
	"convoy/job"
)

const (
	// The test reads about usualImages, and minPerClass to maxPerClass of each class that has them.
	usualImages, minPerClass, maxPerClass = 2000, 20, 200
	// maxClasses limits the classes that are tested. They are spread evenly.
	maxClasses = 500
	// A class with fewer than fewImages shows nothing. Up to enoughImages it shows only a very clear direction.
	fewImages, enoughImages = 8, 16
	// A class has a direction if minAgreement of its images point the same way, and their mean
	// difference is minDeviations from what chance gives.
	minAgreement, minDeviations = 0.75, 5
)

// A Verdict is the result of Test.
type Verdict struct {
	Symmetric bool
	// Class is the class or target with the clearest direction, or -1. If the set is not Symmetric and there is no
	// such class, most classes have too few images to tell.
	Class int
}

// Test examines the labelled training images of a set.
func Test(ctx context.Context, set *core.Set) (Verdict, error) {
	members, leastAgreement, err := classMembers(ctx, set)
	if err != nil {
		return Verdict{}, err
	}
	classesOf, tested := sample(members)
	differences := make([][][]float32, len(members))
	err = readImages(ctx, set, classesOf, func(image []float32, classes []int) {
		d := difference(featuresOf(image))
		for _, class := range classes {
			differences[class] = append(differences[class], d)
		}
	})
	if err != nil {
		return Verdict{}, err
	}
	v, clearest := Verdict{Symmetric: tested, Class: -1}, float64(minDeviations)
	for class, all := range differences {
		for _, part := range featureParts {
			if agreement, deviations := direction(all, part[0], part[1]); agreement >= leastAgreement && deviations >= clearest {
				v, clearest = Verdict{Class: class * set.Manifest.Classes / len(members)}, deviations
			}
		}
	}
	return v, set.Err()
}

// classMembers returns the labelled training examples of each class, and the agreement that a direction needs.
func classMembers(ctx context.Context, set *core.Set) (members [][]int32, agreement float64, err error) {
	labels, err := set.Labels(ctx, core.Train)
	if err != nil {
		return nil, 0, err
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return nil, 0, err
	}
	members, agreement = target.Choose(table.Kind, byClass, byClass, byQuarter)(table, labels[:set.Manifest.Labelled()])
	return members, agreement, nil
}

// readImages calls visit for each training example in classesOf. The image has the shape
// [channels][side][side], and is valid only during the call. The caller must check set.Err afterwards.
func readImages(ctx context.Context, set *core.Set, classesOf map[int][]int, visit func(image []float32, classes []int)) error {
	input := job.Input{Height: side, Width: side, Fit: job.FitSquash, Normalize: job.NormalizeUnit}
	prepare, err := core.NewPreparation(set.Manifest, input, job.Augment{}, 0)
	if err != nil {
		return err
	}
	image := make([]float32, prepare.Len())
	for i := 0; i < set.Manifest.Train && ctx.Err() == nil; i++ { // in order, so that each shard is read once
		if classes := classesOf[i]; classes != nil {
			prepare.Evaluate(set.Train, []int{i}, image, []int32{0})
			visit(image, classes)
		}
	}
	return ctx.Err()
}

// byClass returns the examples of each class, and the agreement that a direction needs.
func byClass(t target.Table, labels []int32) (members [][]int32, agreement float64) {
	members = make([][]int32, t.Outputs)
	for i, label := range labels {
		for _, class := range t.Value(int(label)).Classes {
			members[class] = append(members[class], int32(i))
		}
	}
	return members, minAgreement
}

// byQuarter is byClass for numbers. Any significant direction counts, because mirroring would make a
// position impossible to learn.
func byQuarter(t target.Table, labels []int32) (members [][]int32, agreement float64) {
	const quarters, maxRanked = 4, 20_000
	for k := range t.Outputs {
		order := make([]int32, min(len(labels), maxRanked))
		for i := range order {
			order[i] = int32(i * len(labels) / len(order))
		}
		value := func(i int32) float64 { return t.Value(int(labels[i])).Numbers[k] }
		slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(value(a), value(b)) })
		for q := range quarters {
			members = append(members, order[q*len(order)/quarters:(q+1)*len(order)/quarters])
		}
	}
	return members, 0
}

// sample chooses examples, and returns the classes for which each counts. enough says whether most
// classes have enough images.
func sample(members [][]int32) (classesOf map[int][]int, enough bool) {
	classesOf = map[int][]int{}
	tested, large := min(len(members), maxClasses), 0
	for k := range tested {
		class := k * len(members) / tested
		all := members[class]
		if len(all) < fewImages {
			continue
		}
		if len(all) >= enoughImages {
			large++
		}
		addEvenly(classesOf, class, all, min(max(usualImages/tested, minPerClass), maxPerClass))
	}
	return classesOf, 2*large > tested
}

// addEvenly adds up to limit examples of a class to classesOf. They are spread evenly over the class.
func addEvenly(classesOf map[int][]int, class int, examples []int32, limit int) {
	n := min(len(examples), limit)
	for j := range n {
		i := int(examples[int64(j)*int64(len(examples))/int64(n)])
		classesOf[i] = append(classesOf[i], class)
	}
}

// direction tests whether elements [low, high) of some vectors have a mean other than 0. agreement is the
// share of the vectors that point the way of the others' sum. deviations is the sum of all products of two
// vectors, divided by its standard deviation if each vector had a random sign.
func direction(vectors [][]float32, low, high int) (agreement, deviations float64) {
	var sum, squares float64
	withOthers := make([]float64, len(vectors))
	for i, a := range vectors {
		for j, b := range vectors[:i] {
			product := float64(dot(a[low:high], b[low:high]))
			withOthers[i] += product
			withOthers[j] += product
			sum += product
			squares += float64(product * product)
		}
	}
	if squares == 0 {
		return 0, 0
	}
	agreeing := slices.DeleteFunc(withOthers, func(v float64) bool { return v <= 0 })
	return float64(len(agreeing)) / float64(len(vectors)), sum / math.Sqrt(squares)
}

func dot(a, b []float32) (sum float32) {
	for i, v := range a {
		sum += float32(v * b[i])
	}
	return sum
}
