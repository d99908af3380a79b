package check

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// These are the bounds beyond which Examine reports something.
const (
	tinyClass     = 10  // training images, of which a tenth can still be set aside
	mostImbalance = 10  // the ratio of the largest class's training images to the smallest's
	oddArea       = 12  // times the median number of pixels
	oddShape      = 2.5 // times the median of the longer side ÷ the shorter
	// Up to one near-duplicate in this many images may be a false alarm, and hardly
	// changes a result.
	harmless = 1000
)

func (e *examined) findings(groups Finding) []Finding {
	all := slices.Concat([]Finding{e.unreadable()}, e.partlyRead(), e.duplicates(), []Finding{e.lookAlike(), groups}, e.classes(), []Finding{e.outliers(), e.oddSizes(), e.long(), e.blank()})
	var serious, others []Finding
	for _, f := range all {
		switch {
		case len(f.Cases) == 0:
		case f.Serious:
			serious = append(serious, f)
		default:
			others = append(others, f)
		}
	}
	return append(serious, others...)
}

// counting returns n with the words for one or for several.
func counting(n int, one, several string) string {
	return fmt.Sprintf("%d %s%s", n, text.If(n == 1, one), text.If(n != 1, several))
}

func (e *examined) unreadable() Finding {
	f := Finding{Kind: Unreadable, Serious: true, Remedy: "repair or remove them, or train with --skip-broken"}
	if len(e.files.Remedies) > 0 {
		f.Remedy = strings.Join(e.files.Remedies, "; ") + text.If(e.files.Damaged, "; repair or remove any others")
	}
	for _, file := range e.files.Skipped {
		f.Cases = append(f.Cases, Case{Detail: file})
	}
	f.Summary = counting(len(f.Cases), "file", "files") + " cannot be read"
	return f
}

// duplicateGroups returns the groups of two or more duplicates or near-duplicates, each in its order.
func (e *examined) duplicateGroups() (groups [][]int) {
	// Images that the intensity window has flattened look alike, so their values must agree too.
	type likeness struct {
		first int32
		flat  uint32
	}
	place := map[likeness]int{}
	firsts := map[likeness]int{}
	for at, first := range e.groups.Near {
		like := likeness{first: first}
		if e.files.Flat != nil {
			like.flat = e.files.Flat[at]
		}
		if _, seen := firsts[like]; !seen {
			firsts[like] = at
			continue
		}
		if _, found := place[like]; !found {
			place[like], groups = len(groups), append(groups, []int{firsts[like]})
		}
		groups[place[like]] = append(groups[place[like]], at)
	}
	return groups
}

func (e *examined) duplicates() []Finding {
	across := Finding{Kind: AcrossSplits, Remedy: "no figure of a job counts them: keep each image and its duplicates in one split"}
	labels := Finding{Kind: DifferentLabels, Serious: true, Remedy: "keep the one with the right label"}
	within := Finding{Kind: WithinSplit, Remedy: "they count several times: keep one of each"}
	leaked, repeats := map[string]int{}, 0
	for _, group := range e.duplicateGroups() {
		equal := !slices.ContainsFunc(group, func(at int) bool { return int(e.groups.Equal[at]) != group[0] })
		c := Case{text.If(!equal, "nearly ") + "equal", group}
		home, label := e.example(group[0])
		mixed, before, last := false, repeats, home
		for _, at := range group[1:] {
			split, other := e.example(at)
			if split != home {
				leaked[split]++
			}
			if split == last {
				repeats++
			}
			if first, _ := e.example(int(e.groups.Equal[at])); first != split {
				across.Serious = true
			}
			mixed, last = mixed || other != label, split
		}
		if last != home {
			across.Cases = append(across.Cases, c)
		}
		if mixed {
			labels.Cases = append(labels.Cases, c)
		}
		if repeats > before {
			within.Cases = append(within.Cases, c)
		}
	}
	for split, n := range leaked {
		across.Serious = across.Serious || n*harmless > e.counts.Len(split)
	}
	across.Summary = "duplicates of images in another split: " + HeldOut(leaked[dataset.Val], leaked[dataset.Test], e.counts)
	labels.Summary = counting(len(labels.Cases), "image occurs", "images occur") + " with different labels"
	within.Summary = counting(repeats, "image repeats", "images repeat") + " another of the same split"
	return []Finding{across, labels, within}
}

func (e *examined) lookAlike() Finding {
	f := Finding{Kind: LookAlike, Remedy: "a job treats only the exact duplicates among them as copies, so its figures may be too high: test on images from another source"}
	images := 0
	for _, chain := range e.chains {
		if distinct := lists.Where(chain, func(at int32) bool { return e.groups.Equal[at] == at }); len(distinct) > 1 {
			f.Cases, images = append(f.Cases, Case{"alike", lists.Map(distinct, func(at int32) int { return int(at) })}), images+len(distinct)
		}
	}
	f.Summary = fmt.Sprintf("%d images look so much alike that they cannot be told from copies", images)
	return f
}

func (e *examined) classes() []Finding {
	untrained := Finding{Kind: UntrainedClass, Remedy: "a network cannot learn them: add training images"}
	untested := Finding{Kind: UntestedClass, Remedy: "results will say nothing about them: move some of their training images there"}
	tiny := Finding{Kind: TinyClass, Remedy: "add images, or merge these classes with others"}
	uneven := Finding{Kind: Imbalance, Remedy: "train with --sampling balanced or --class-weights balanced, and judge by balanced accuracy or macro F1"}
	train, held := split.ClassSizes(e.files, dataset.Train), map[string][]int{dataset.Val: split.ClassSizes(e.files, dataset.Val), dataset.Test: split.ClassSizes(e.files, dataset.Test)}
	largest := slices.Max(append(train, 0))
	for class, n := range train {
		name, lacking := e.names[class], []string(nil)
		for _, split := range []string{dataset.Val, dataset.Test} {
			if e.counts.Len(split) > 0 && held[split][class] == 0 {
				lacking = append(lacking, splitNouns[split])
			}
		}
		if n == 0 {
			untrained.Cases = append(untrained.Cases, Case{Detail: name})
			untrained.Serious = untrained.Serious || held[dataset.Val][class]+held[dataset.Test][class] > 0
			continue
		}
		if lacking != nil {
			untested.Cases = append(untested.Cases, Case{Detail: fmt.Sprintf("%s: no %s images", name, strings.Join(lacking, " or "))})
		}
		size := Case{Detail: name + ": " + counting(n, "training image", "training images")}
		if n < tinyClass {
			tiny.Cases = append(tiny.Cases, size)
		}
		if n*mostImbalance <= largest {
			uneven.Cases = append(uneven.Cases, size)
		}
	}
	have := func(f Finding) string { return counting(len(f.Cases), "class has", "classes have") }
	untrained.Summary = have(untrained) + " no training images"
	untested.Summary = counting(len(untested.Cases), "class is", "classes are") + " missing from a split"
	tiny.Summary = fmt.Sprintf("%s fewer than %d training images", have(tiny), tinyClass)
	uneven.Summary = fmt.Sprintf("%s at most 1/%d of the %d training images of the largest class", have(uneven), mostImbalance, largest)
	return []Finding{untrained, untested, tiny, uneven}
}

func (e *examined) oddSizes() Finding {
	f := Finding{Kind: OddSize, Remedy: "look at them: they may be icons, banners or placeholders"}
	areas, shapes := make([]float64, len(e.prints)), make([]float64, len(e.prints))
	for at := range e.prints {
		height, width := e.prints[at].Size()
		areas[at], shapes[at] = float64(height*width), float64(max(height, width))/float64(min(height, width))
	}
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	area, shape := median(areas), median(shapes)
	for at := range e.prints {
		var why string
		switch {
		case shapes[at] > oddShape*shape || shape > oddShape*shapes[at]:
			why = "odd proportions"
		case areas[at] > oddArea*area:
			why = "huge"
		case area > oddArea*areas[at]:
			why = "tiny"
		default:
			continue
		}
		height, width := e.prints[at].Size()
		f.Cases = append(f.Cases, Case{fmt.Sprintf("%s, %d×%d", why, height, width), []int{at}})
	}
	height, width := e.prints[slices.Index(areas, area)].Size()
	f.Summary = fmt.Sprintf("%s an odd size; the median is %d×%d, height×width", counting(len(f.Cases), "image has", "images have"), height, width)
	return f
}

func (e *examined) blank() Finding {
	f := Finding{Kind: Blank, Remedy: "remove them, unless their label is right"}
	for at := range e.prints {
		if e.prints[at].Blank() {
			f.Cases = append(f.Cases, Case{"blank", []int{at}})
		}
	}
	f.Summary = counting(len(f.Cases), "image has", "images have") + " only one colour"
	return f
}
