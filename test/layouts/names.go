package layouts

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// namer returns a part of an example's path.
type namer = func(i int, e example) string

// blankStems returns names that say nothing about an image.
func (l *Layout) blankStems() func(i int) string {
	form := pick(l, "%d", "%06d", "IMG_%04d", "ISIC_%07d", "my photo %d", "scan (%d)", "hash")
	return func(i int) string {
		if form == "hash" {
			return fmt.Sprintf("%07x%07x", noise(i, 2, 1<<28), noise(i, 3, 1<<28))
		}
		return fmt.Sprintf(form, i+1)
	}
}

// ranks returns for each example its rank among those of its class and split, and a number for
// that class and split.
func (l *Layout) ranks() (rank, group []int) {
	counts, groups := map[string]int{}, map[string]int{}
	for _, e := range l.examples {
		key := e.split + "/" + e.labels[0]
		if counts[key] == 0 {
			groups[key] = len(groups)
		}
		rank, group = append(rank, counts[key]), append(group, groups[key])
		counts[key]++
	}
	return rank, group
}

// stems returns distinct names that say nothing about an image's class. telling decides on names that
// say something else.
func (l *Layout) stems(telling func(n int, trait string) bool) namer {
	blank := l.blankStems()
	rank, group := l.ranks()
	// object numbers the things of which there are n images each.
	object := func(i, n int) int { return 100*group[i] + rank[i]/n }
	switch {
	case telling(10, "a source in the names"):
		sources := pick(l, []string{"pexels", "flickr", "pixabay"}, []string{"IMG", "DSC"}, []string{l.arbitrary(), l.arbitrary()})
		return func(i int, _ example) string { return fmt.Sprint(sources[noise(i, 8, len(sources))], "_", i) }
	case telling(12, "a view in the names"):
		views := pick(l, []string{"left", "right"}, []string{"front", "side", "top"}, []string{"CC", "MLO"}, []string{"a", "b"})
		return func(i int, _ example) string {
			return fmt.Sprint(object(i, len(views)), "_", views[rank[i]%len(views)])
		}
	case telling(12, "a position in the names"):
		form := pick(l, "s%d_r%d_c%d", "slide%d_x%d_y%d", "%d_%d_%d")
		return func(i int, _ example) string { return fmt.Sprintf(form, object(i, 4), rank[i]/2%2, rank[i]%2) }
	case telling(12, "copies with a suffix"):
		suffix, n := pick(l, " (copy)", " (2)", "_rot90", "_flipped", " - "+l.language.copy), pick(l, 2, 2, 5)
		return func(i int, _ example) string {
			if rank[i]%n == 1 {
				return blank(object(i, 1)-1) + suffix
			}
			return blank(object(i, 1))
		}
	}
	return func(i int, _ example) string { return blank(i) }
}

// storage returns folders that say nothing about an image. stored says whether there are several.
func (l *Layout) storage() (folder func(i int) string, stored bool) {
	if l.suffers(3, "storage folders") {
		return l.storageFolders(), true
	}
	only := pick(l, "", "images", "images", "img", "JPEGImages", l.language.images)
	return func(int) string { return only }, false
}

func (l *Layout) storageFolders() func(i int) string {
	part := l.language.part
	folders := pick(l,
		[]string{"images_part_1", "images_part_2"}, []string{"images_001/images", "images_002/images", "images_003/images"},
		[]string{"2024-05-01", "2024-05-02"}, []string{"anna", "ben", "chris"}, []string{"0", "1", "2"}, []string{"DCIM/100CANON", "DCIM/101CANON"},
		[]string{part + "1", part + "2"}, []string{"shard-0000", "shard-0001", "shard-0002", "shard-0003"}, []string{"ridge", "creek"})
	return func(i int) string { return folders[noise(i, 4, len(folders))] }
}

func (l *Layout) inNames() {
	forms := []string{"%s_%d", "%s.%d", "%s-%04d", "%s (%d)", "%04[2]d_%[1]s"}
	switch {
	case l.has(6, "numbers as classes"):
		l.classes, forms = numbers[:3], []string{"%s_%d", "%s-%04d"}
	case l.has(6, "foreign classes"):
		l.classes = l.language.classes
	default:
		forms = append(forms, "%s%d")
	}
	l.chooseSplits()
	l.draw()
	l.disguisedSplits = l.documentedSplits() < len(l.splits)
	form := pick(l, forms...)
	folder, _ := l.storage()
	l.labelsInNames = true
	l.place(func(i int, e example) string {
		return path.Join(l.splits[e.split], folder(i), fmt.Sprintf(form, e.labels[0], i))
	})
	l.addCompanions()
}

func (l *Layout) inLabelFiles() {
	l.classes = pick(l, numbers[:3], numbers, l.classes)
	l.chooseSplits()
	l.draw()
	ending, form := pick(l, ".cls", ".cls", ".txt", ".json"), pick(l, "%s", "%s\n")
	if ending == ".json" {
		form = `{"label": %q, "width": 4}`
	}
	shard, shards := pick(l, "%s/shard-%06d", "%s/%d", "data-%s-%04d"), pick(l, 2, 2, 3)
	l.place(func(i int, e example) string {
		return fmt.Sprintf("%s/s%05d", strings.TrimPrefix(fmt.Sprintf(shard, l.splits[e.split], i%shards), "/"), i)
	})
	for _, e := range l.examples {
		l.put(strings.TrimSuffix(e.path, ".png")+ending, []byte(l.say(fmt.Sprintf(form, e.labels[0]))))
	}
	if l.has(2, "tar shards") {
		l.files = tarsOf(l.files)
	}
}

// classOf returns the number of an example's first class.
func (l *Layout) classOf(e example) int { return slices.Index(l.classes, e.labels[0]) }
