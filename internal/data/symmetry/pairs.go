package symmetry

import (
	"cmp"
	"context"
	"math"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
)

const (
	// MirroredClasses reads about usualPairImages, and minPairSample to maxPairSample of each class that has
	// them. The minimum suffices for signs on cluttered backgrounds, and the maximum for a faint direction.
	usualPairImages, minPairSample, maxPairSample = 2000, 32, 100
	// maxPairedClasses limits the classes that are compared, because the number of pairs grows with its square.
	maxPairedClasses = 2000
	// maxTestedPairs limits the pairs whose images are compared one by one. Only pairs whose means look like
	// mirror images count, and few sets have more than a handful.
	maxTestedPairs = 2000

	// minOwnDeviations is the significance that each class's own direction needs. Without it, a large class
	// with a direction could pair with a small class that leans the other way by chance.
	minOwnDeviations = 3
	// Two classes are alike if, apart from their directions, their squared distance is at most alikeDistance.
	// Their means are then about half a standard deviation apart in each feature. The letters b and d have up
	// to 10. Up to maxSimilarDistance, which is one standard deviation, they may still show the same objects
	// from different sources.
	alikeDistance, maxSimilarDistance = 25, 100
	// These limit the share of two classes' squared distance that remains after one class is mirrored. It is
	// about 0 for exact mirror images, and about 1 for unrelated classes. The limit for alike classes admits p
	// and q, which keep about 0.45 if some are italic. The other limit rejects the built-in digits 3 and 6,
	// which keep about 0.5.
	maxRatioIfAlike, maxRatioIfSimilar = 0.6, 0.3
	// minOpposition is the significance that the opposite directions of the most similar pair need. Chance
	// exceeds a value t with a probability of less than about exp(−t).
	minOpposition = 7
	// minConsistency is the share of the largest possible opposition that a pair needs. In large classes, a
	// slight tendency would otherwise be significant, although mirroring hardly changes most of their images.
	minConsistency = 0.15
)

// MirroredClasses reports whether the mirror images of one class look like the images of another, as with
// left and right arrows. Horizontal flips would then give training images the wrong label. pair has the two
// classes that match best, in ascending order. Unlike Test, MirroredClasses accepts a class with a
// direction if its mirror images resemble no other class.
//
// It examines a sample of the labelled training images, and ignores classes with fewer than 8. It finds
// nothing in a set for regression. Each image is scaled to 32 × 32 pixels and described by its brightness,
// colour and edges. A pair must then meet three conditions:
//
//  1. Each class has a direction, and the two directions are opposite. This is a significance test
//     against random mirroring, corrected for the number of similar pairs (neededOpposition).
//  2. Apart from their directions, the means of the two classes are close (similarPairs).
//  3. Mirroring one class removes much of the squared distance between the means (distanceRatio).
//
// docs/reference/studies.md says which pairs the test finds, and which it misses.
func MirroredClasses(ctx context.Context, set *core.Set) (pair [2]int, found bool, err error) {
	if !set.Manifest.Kind().Has(target.Classes) {
		return pair, false, nil
	}
	profiles, err := readProfiles(ctx, set)
	if err != nil {
		return pair, false, err
	}
	pair, found = clearestPair(profiles)
	return pair, found, nil
}

// clearestPair returns the two classes that are most clearly each other's mirror images, if there are any.
func clearestPair(profiles []*profile) (pair [2]int, found bool) {
	if directed := lists.Where(profiles, (*profile).hasDirection); len(directed) < 2 {
		return pair, false
	}
	lowestRatio, tested := math.Inf(1), 0
	for rank, candidate := range similarPairs(profiles) {
		a, b := profiles[candidate.first], profiles[candidate.second]
		if !a.hasDirection() || !b.hasDirection() {
			continue
		}
		ratio := distanceRatio(a, b, float64(candidate.distance))
		if ratio >= min(candidate.maxRatio(), lowestRatio) {
			continue
		}
		if opposition(a, b) > neededOpposition(a, b, rank) {
			pair, found = [2]int{min(a.class, b.class), max(a.class, b.class)}, true
			lowestRatio = ratio
		}
		tested++
		if tested == maxTestedPairs {
			break
		}
	}
	return pair, found
}

// readProfiles returns the profiles of the largest classes of a set.
func readProfiles(ctx context.Context, set *core.Set) ([]*profile, error) {
	members, _, err := classMembers(ctx, set)
	if err != nil {
		return nil, err
	}
	var classes []int
	for class, examples := range members {
		if len(examples) >= fewImages {
			classes = append(classes, class)
		}
	}
	slices.SortStableFunc(classes, func(a, b int) int { return cmp.Compare(len(members[b]), len(members[a])) })
	classes = classes[:min(len(classes), maxPairedClasses)]

	profiles, profilesOf := make([]*profile, len(classes)), map[int][]int{}
	for k, class := range classes {
		profiles[k] = &profile{class: class}
		addEvenly(profilesOf, k, members[class], min(max(usualPairImages/len(classes), minPairSample), maxPairSample))
	}
	err = readImages(ctx, set, profilesOf, func(image []float32, indexes []int) {
		d := describe(image)
		for _, k := range indexes {
			profiles[k].add(d)
		}
	})
	if err := cmp.Or(err, set.Err()); err != nil {
		return nil, err
	}
	for _, p := range profiles {
		p.finish()
	}
	return profiles, nil
}

// A profilePair has the indexes of two profiles, and the squared distance of their symmetric components.
type profilePair struct {
	first, second int32
	distance      float32
}

// maxRatio returns the limit for the pair's distanceRatio.
func (p profilePair) maxRatio() float64 {
	if p.distance <= alikeDistance {
		return maxRatioIfAlike
	}
	return maxRatioIfSimilar
}

// similarPairs returns the pairs of classes that are similar apart from their directions. The most
// similar pair comes first.
func similarPairs(profiles []*profile) []profilePair {
	var pairs []profilePair
	for i, a := range profiles {
		for j, b := range profiles[:i] {
			if distance := squaredDistance(a.symmetric, b.symmetric, 1); distance <= maxSimilarDistance {
				pairs = append(pairs, profilePair{int32(i), int32(j), float32(distance)})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b profilePair) int {
		if a.distance != b.distance {
			return cmp.Compare(a.distance, b.distance)
		}
		return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.second, b.second))
	})
	return pairs
}

// distanceRatio returns the share of the squared distance of two classes that remains after one is mirrored.
// Mirroring does not change the distance of their symmetric components.
func distanceRatio(a, b *profile, symmetricDistance float64) float64 {
	original := symmetricDistance + squaredDistance(a.antisymmetric, b.antisymmetric, 1)
	mirrored := symmetricDistance + squaredDistance(a.antisymmetric, b.antisymmetric, -1)
	if original <= 0 { // the estimate can be negative for equal classes
		return 1
	}
	return mirrored / original
}

// neededOpposition returns the threshold for two classes that have this index in similarPairs. Among many
// pairs, some point opposite ways by chance. So the evidence of the k-th pair must be k times less likely than
// that of the first. This weighted Bonferroni correction is valid because the order ignores directions.
func neededOpposition(a, b *profile, rank int) float64 {
	significant := minOpposition + fmath.Log(float64(rank+1))
	consistent := minConsistency * math.Sqrt(float64(len(a.differences)*len(b.differences)))
	return max(significant, consistent)
}

// opposition measures how clearly two classes point opposite ways, in the part of the features that shows it
// best. It is the negated sum of all products of a difference of a and one of b, divided by the standard
// deviation of that sum if each difference had a random sign. For classes of n and m images it is at most √(n·m).
func opposition(a, b *profile) (clearest float64) {
	for k, part := range featureParts {
		if !a.directed[k] || !b.directed[k] {
			continue
		}
		var sum, squares float64
		for _, x := range a.differences {
			for _, y := range b.differences {
				product := float64(dot(x[part[0]:part[1]], y[part[0]:part[1]]))
				sum += product
				squares += float64(product * product)
			}
		}
		if squares > 0 {
			clearest = max(clearest, -sum/math.Sqrt(squares))
		}
	}
	return clearest
}
