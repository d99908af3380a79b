package modelcmd

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"convoy/infer"
	"convoy/internal/target"
	"convoy/internal/text"
)

// An outlier is a regression model's prediction that lies outside the range of the training values.
type outlier struct {
	target int
	value  float64
}

func outliersOf(a infer.Answer) (outliers []outlier) {
	for _, v := range a.Values() {
		if v.OutOfRange {
			outliers = append(outliers, outlier{v.Index, v.Value})
		}
	}
	return outliers
}

// appendOutliers encodes the outliers of a result.
func appendOutliers(b []byte, outliers []outlier) []byte {
	b = binary.AppendUvarint(b, uint64(len(outliers)))
	for _, o := range outliers {
		b = binary.AppendUvarint(b, uint64(o.target))
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(o.value))
	}
	return b
}

// cutOutliers reads and removes what appendOutliers has written.
func cutOutliers(b *[]byte) (outliers []outlier) {
	for range cutNumber(b) {
		index := cutNumber(b)
		outliers = append(outliers, outlier{index, math.Float64frombits(binary.LittleEndian.Uint64(*b))})
		*b = (*b)[8:]
	}
	return outliers
}

// A rangeTally counts the outliers of a command's images, for one warning at its end.
type rangeTally map[int]targetOutliers // by the index of the target

type targetOutliers struct {
	images int
	// The value that lies farthest outside the range is the warning's example.
	farthest float64
	image    string
}

func (t *rangeTally) add(m classifier, r result) {
	for _, o := range r.outliers {
		if *t == nil {
			*t = rangeTally{}
		}
		found, trained := (*t)[o.target], m.ranges[o.target]
		if found.images == 0 || target.Excess(trained, o.value) > target.Excess(trained, found.farthest) {
			found.farthest, found.image = o.value, r.name
		}
		found.images++
		(*t)[o.target] = found
	}
}

// warning describes the target with the most outliers, and counts the other targets that have any. images is the
// number of all images that were read. The tally must not be empty.
func (t rangeTally) warning(m classifier, images int) string {
	index := slices.MaxFunc(slices.Sorted(maps.Keys(t)), func(a, b int) int { return t[a].images - t[b].images })
	found, scale, trained := t[index], m.scales[index], m.ranges[index]
	example := fmt.Sprintf("%s gets %s", found.image, scale.Format(found.farthest))
	return fmt.Sprintf("%sthe predicted %q lies clearly outside the range of the training values, %s to %s: %s%s; values are not clipped, so check such images",
		text.If(images > 1, fmt.Sprintf("in %d of %d images, ", found.images, images)), m.Describe().Targets[index], scale.Format(trained[0]), scale.Format(trained[1]),
		example, text.If(len(t) > 1, "; this also happens for "+text.NumberOf(len(t)-1, "other target")))
}
