package split

import (
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/lists"
	"convoy/internal/system/host"
)

// comparisonBytes is about the memory that an example needs while the images of its set are compared.
const comparisonBytes = 664

// Prints returns the print of each image of a set, in the order of dataset.Splits. remedy is for a machine
// that lacks the memory.
func Prints(ctx context.Context, set dataset.Set, remedy string, advance func(int)) ([]similar.Print, error) {
	counts := set.Counts()
	if err := host.Afford(fmt.Sprintf("comparing %d images", counts.All()), int64(counts.All())*comparisonBytes, remedy); err != nil {
		return nil, err
	}
	prints := make([]similar.Print, counts.All())
	for _, name := range dataset.Splits {
		own := prints[counts.Start(name):]
		err := set.Split(name).Each(ctx, set.Bytes(), advance, func(i int, stored []byte) error {
			if set.Summarised {
				own[i] = similar.Print(stored)
				return nil
			}
			m, err := decode(&set, stored)
			if err == nil {
				own[i] = similar.PrintOf(m)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return prints, nil
}

func decode(set *dataset.Set, stored []byte) (m resize.Planes, err error) {
	if set.Side > 0 {
		err = photo.Decode(&m, stored, set.Channels)
		return m, err
	}
	return set.Planes(stored), nil
}

// Compare finds the copies among the images of a set, which have these prints.
func Compare(ctx context.Context, set dataset.Set, prints []similar.Print, advance func(int)) (similar.Groups, error) {
	counts := set.Counts()
	return similar.Find(ctx, prints, slices.Concat(set.Train.Labels, set.Val.Labels, set.Test.Labels), func(at int) (resize.Planes, error) {
		name, i := counts.Locate(at)
		examples, size := set.Split(name), set.Bytes()
		if set.Summarised {
			return examples.Original(i)
		} else if examples.Sizes != nil {
			size = int(examples.Sizes[i])
		}
		stored := make([]byte, size)
		if err := examples.Image(i, stored); err != nil {
			return resize.Planes{}, err
		}
		return decode(&set, stored)
	}, advance)
}

// CopiesOf returns the dataset.Examples.Copies of each split. labels has those of all examples, and exclusive says
// that each is one class.
func CopiesOf(found similar.Groups, counts dataset.Counts, labels []int32, exclusive bool) map[string][]dataset.Copy {
	all, copies := make([]dataset.Copy, counts.All()), map[string][]dataset.Copy{}
	for at := range all {
		all[at] = dataset.Copy{Equal: found.Equal[at], Near: found.Near[at]}
	}
	for _, at := range slices.Concat(LongChains(found, labels, exclusive)...) {
		all[at].Chained = true
	}
	for _, name := range dataset.Splits {
		copies[name] = slices.Clip(all[counts.Start(name):][:counts.Len(name)])
	}
	return copies
}

// LongChains returns the chains of near-duplicates that are too long to be copies of one picture: their images
// merely look alike. labels and exclusive are as for CopiesOf.
func LongChains(found similar.Groups, labels []int32, exclusive bool) [][]int32 {
	classSize := classSizes(labels, exclusive)
	return lists.Where(chainsOf(found.Near), func(chain []int32) bool { return len(chain) > max(wholeChain, classSize(chain)/unitsOfClass) })
}

// FirstCopies returns for each example the first one that is a copy of it.
func FirstCopies(copies []dataset.Copy) []int32 {
	return firstBy(copies, func(c dataset.Copy) int32 { return c.Near })
}

// FirstDuplicates is FirstCopies for exact duplicates.
func FirstDuplicates(copies []dataset.Copy) []int32 {
	return firstBy(copies, func(c dataset.Copy) int32 { return c.Equal })
}

// firstSureCopies is FirstCopies, but in too long a chain only for exact duplicates.
func firstSureCopies(copies []dataset.Copy) []int32 {
	return firstBy(copies, func(c dataset.Copy) int32 {
		if c.Chained {
			return c.Equal // which is in the same chain, and so is no other chain's number
		}
		return c.Near
	})
}

// firstBy returns for each example the first one with the same number.
func firstBy(copies []dataset.Copy, number func(dataset.Copy) int32) []int32 {
	var numbers int32
	for _, c := range copies {
		numbers = max(numbers, number(c)+1)
	}
	first, firstOf := make([]int32, len(copies)), make([]int32, numbers)
	for i, c := range slices.Backward(copies) {
		firstOf[number(c)] = int32(i)
	}
	for i, c := range copies {
		first[i] = firstOf[number(c)]
	}
	return first
}
