package split

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"convoy/internal/data/dataset"
)

// A row is one image of a generated table. person has six rows, and one label unless they are mixed.
type row struct {
	i, person, label int
	*rand.Rand
}

// table returns 600 rows with columns that cells make.
func table(seed uint64, label func(row) int, headings []string, cells ...func(row) any) (set dataset.Set) {
	random := rand.New(rand.NewPCG(seed, 1))
	columns := make([]map[string]string, len(cells))
	for k, heading := range headings {
		columns[k] = map[string]string{}
		set.Attributes = append(set.Attributes, dataset.Attribute{Name: heading, Of: func(file string) string { return columns[k][file] }})
	}
	for i := range 600 {
		r, file := row{i: i, person: i / 6, Rand: random}, strconv.Itoa(i)+".png"
		r.label = label(r)
		set.Train.Files, set.Train.Labels = append(set.Train.Files, file), append(set.Train.Labels, int32(r.label))
		for k, cell := range cells {
			columns[k][file] = fmt.Sprint(cell(r))
		}
	}
	return set
}

// scrambled returns the same random number below n for each key.
func scrambled(key, n int) int { return rand.New(rand.NewPCG(uint64(key), uint64(n))).IntN(n) }

func word(n int) string { return string([]rune{'а' + rune(n%30), 'а' + rune(n/30)}) }

func TestColumnsOfGroups(t *testing.T) {
	byPerson := func(r row) int { return scrambled(r.person, 3) }
	inOrder := func(r row) int { return r.i / 204 }
	atRandom := func(r row) int { return r.IntN(3) }
	rare := func(r row) int { return r.IntN(30) / 29 }
	often := func(usual func(row) int) func(row) int {
		return func(r row) int { return []int{usual(r), usual(r), r.IntN(3)}[r.IntN(3)] }
	}
	person := func(r row) any { return 100 + r.person }
	finding := func(percent int) func(row) int { // 0 has that share, and the others grow ever rarer
		return func(r row) int {
			if n := scrambled(r.i, 100); n >= percent {
				return 1 + scrambled(r.i, 1+scrambled(r.i, 40))
			}
			return 0
		}
	}
	frequent := func(patients, rows int) func(row) int { // the first patients have that many rows each
		return func(r row) int {
			if r.i < patients*rows {
				return r.i / rows
			}
			return r.person
		}
	}
	shuffled := func(of func(row) int) func(row) int {
		return func(r row) int { return of(row{i: r.i * 277 % 600, person: r.i * 277 % 600 / 6}) }
	}
	classOf := func(of func(row) int) func(row) int { return func(r row) int { return of(r) % 3 } }
	inWords := func(of func(row) int) func(row) any { return func(r row) any { return word(of(r)) } }
	for _, c := range []struct {
		heading string
		label   func(row) int
		cell    func(row) any
		want    bool
	}{
		{"paciente", byPerson, person, true},
		{"in order", inOrder, person, true},
		{"from pandas", byPerson, func(r row) any { return fmt.Sprint(r.person, ".0") }, true},
		{"Kennung", inOrder, func(r row) any { return fmt.Sprint("K", r.person) }, true},
		{"имя", byPerson, func(r row) any { return word(r.person) }, true},
		{"mixed", often(byPerson), person, true},
		{"imbalanced", func(r row) int { return r.person % 25 / 24 }, person, true},
		{"lugar", often(func(r row) int { return scrambled(r.i%15, 3) }), func(r row) any { return r.i % 15 }, true},
		{"Patient ID", atRandom, person, true},
		{"StudyInstanceUID", atRandom, person, true},
		{"tree_id", atRandom, person, true},
		{"subject", atRandom, func(r row) any { return r.i % 5 }, true},
		{"one frequent name", classOf(frequent(1, 150)), inWords(frequent(1, 150)), true},
		{"frequent names, shuffled", classOf(shuffled(frequent(3, 80))), inWords(shuffled(frequent(3, 80))), true},
		{"one frequent code, shuffled", classOf(shuffled(frequent(1, 240))), func(r row) any { return fmt.Sprint("K", shuffled(frequent(1, 240))(r)) }, true},

		{"findings", often(classOf(finding(40))), inWords(finding(40)), false},
		{"more findings", often(classOf(finding(22))), inWords(finding(22)), false},
		{"lote", atRandom, person, false},
		{"imbalanced by chance", rare, func(r row) any { return fmt.Sprint("K", r.IntN(200)) }, false},
		{"Patient Age", atRandom, func(r row) any { return 20 + r.IntN(60) }, false},
		{"edad", byPerson, func(r row) any { return 20 + 15*r.label + r.IntN(30) }, false},
		{"age that decides", inOrder, func(r row) any { return fmt.Sprint(20*r.label+r.IntN(20), " años") }, false},
		{"peso", byPerson, func(r row) any { return fmt.Sprint(50+r.person/10, ",", r.person%10) }, false},
		{"width", byPerson, func(r row) any { return 300*r.label + r.IntN(400) }, false},
		{"row in class", inOrder, func(r row) any { return r.i % 204 }, false},
		{"fold_id", byPerson, func(r row) any { return r.person % 10 }, false},
		{"breed", byPerson, func(r row) any { return word(4*r.label + r.IntN(4)) }, false},
		{"species_id", byPerson, func(r row) any { return r.label + 3*r.IntN(4) }, false},
		{"renamed", func(r row) int { return r.person }, func(r row) any { return fmt.Sprint("n", r.label) }, false},
		{"lesion", func(r row) int { return r.i % 5 }, func(r row) any { return r.label }, false},
		{"patient_id", byPerson, func(r row) any { return r.i }, false},
		{"site_id", atRandom, func(r row) any { return r.i % 3 }, false},
	} {
		for seed := range uint64(10) {
			if got := suspects(table(seed, c.label, []string{c.heading}, c.cell)) != nil; got != c.want {
				t.Errorf("%s looks like groups with seed %d: %t", c.heading, seed, got)
			}
		}
	}
	age, town := func(r row) any { return scrambled(r.person, 70) }, func(r row) any { return word(byPerson(r) + 3*(r.person%9)) }
	got := suspects(table(1, byPerson, []string{"edad", "paciente", "pueblo"}, age, person, town))
	if len(got) != 2 || got[0].Column != "paciente" || got[1].Column != "pueblo" {
		t.Errorf("of age, patient and town: %v", got)
	}
}

// A shot is image k of group g in a class. Its numbers restart in each class, unlike id and serial.
type shot struct {
	class, g, k, n, id, serial int
	hash                       string
}

// folders returns three class folders of 12 groups of four images, and the group of each.
func folders(name func(shot) string) (set dataset.Set, groups []int) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 144 {
		s := shot{i / 48, i % 48 / 4, i % 4, i % 48, i / 4, i, fmt.Sprintf("%016x", random.Uint64())}
		set.Train.Files = append(set.Train.Files, []string{"cat/", "dog/", "fox/"}[s.class]+name(s))
		set.Train.Labels, groups = append(set.Train.Labels, int32(s.class)), append(groups, s.id)
	}
	return set, groups
}

func TestGroupsInPaths(t *testing.T) {
	f := fmt.Sprintf
	suffix := []string{"", "_rot90", "_aug1", "-копия (2)"}
	for _, name := range []func(shot) string{
		func(s shot) string { return f("paciente%d_%d.png", s.id, s.k) },
		func(s shot) string { return f("paciente%d_%d.png", s.g, s.k) },
		func(s shot) string { return f("paciente%d (%d).png", s.g, s.k) },
		func(s shot) string { return f("患者%d/%d.png", s.g, s.k) },
		func(s shot) string { return f("患者%d/%s.png", s.g, s.hash) },
		func(s shot) string { return f("%s/%d.png", word(s.id), s.k) },
		func(s shot) string { return f("%s_%d.png", word(s.id), s.k) },
		func(s shot) string { return f("clip%d.mp4_%05d.jpg", s.id, s.serial) },
		func(s shot) string { return f("s%d_r%d_c%d.png", s.id, s.k/2, s.k%2) },
		func(s shot) string { return f("2021-10-15_%d_%02d.png", s.id, s.k) },
		func(s shot) string { return f("%d%c.png", s.g, 'a'+s.k) },
		func(s shot) string { return f("%d%s.png", s.g, suffix[s.k]) },
		func(s shot) string { return f("%s%s%s.png", []string{"", "a_", "a_b_"}[s.g%3], word(s.g), suffix[s.k]) },
		func(s shot) string { return f("%s%d.png", []string{"", "crop_", "blur_", "x2_"}[s.k], s.id) },
		func(s shot) string { return f("%d_jpg.rf.%s.jpg", s.g, s.hash) },
		func(s shot) string { return f("%04d_хворий%d.png", s.serial, s.id) },
	} {
		set, groups := folders(name)
		found, files := suspects(set), set.Train.Files
		if len(found) != 1 {
			t.Errorf("%s: %v", files[1], found)
			continue
		}
		for i, first := range found[0].First(files) {
			if int(first) != slices.Index(groups, groups[i]) {
				t.Errorf("%s puts %s with %s", found[0].Pattern, files[i], files[first])
				break
			}
		}
	}
}

func TestGroupsInPathsWithMixedLabels(t *testing.T) {
	for format, want := range map[string]string{"%d/s%d_r%d_c%d.png": "s0", "%d/patient%d_%d%d.png": "patient0"} {
		var set dataset.Set
		for i := range 5 * 64 {
			label := scrambled(i, 2)
			set.Train.Files, set.Train.Labels = append(set.Train.Files, fmt.Sprintf(format, label, i/64, i/8%8, i%8)), append(set.Train.Labels, int32(label))
		}
		if found := suspects(set); len(found) != 1 || found[0].Of(set.Train.Files[0]) != want {
			t.Errorf("%s: %v", format, found)
		}
	}
}

func TestPlainPathsHaveNoGroups(t *testing.T) {
	f := fmt.Sprintf
	for _, name := range []func(shot) string{
		func(s shot) string { return f("%d.png", s.n) },
		func(s shot) string { return f("%d.%s", s.n/2, []string{"png", "jpg"}[s.n%2]) },
		func(s shot) string { return f("%s_%d.jpg", word(s.class), s.n) },
		func(s shot) string { return f("%d_%s.jpg", s.n, word(s.class)) },
		func(s shot) string { return f("%d_%d.jpg", s.class, s.n) },
		func(s shot) string { return f("IMG_%04d.jpg", s.serial) },
		func(s shot) string { return f("IMG_202403%02d_%06d.jpg", scrambled(s.serial, 28), s.serial*997) },
		func(s shot) string {
			return f("Screenshot 2021-10-%02d at %d.%02d.%02d.png", 15+s.class, 8+s.g, 15*s.k+s.g, scrambled(s.serial, 60))
		},
		func(s shot) string {
			return f("snap-2021-10-%02d-%02dh%02dm%02ds.png", 15+s.class, 8+s.g, 15*s.k+s.g, scrambled(s.serial, 60))
		},
		func(s shot) string { return f("%d (%d).jpg", s.g, s.k) },
		func(s shot) string { return f("%s_%d.jpg", word(s.k), s.g) },
		func(s shot) string { return f("%s_%d.jpg", word(s.g), s.k) },
		func(s shot) string { return f("%s%d.jpg", []string{"", "pexels_", "flickr_", "500px_"}[s.k], s.g) },
		func(s shot) string { return f("cam%d_%d.jpg", s.n%3, s.n/3) },
		func(s shot) string { return f("%s/%d.jpg", word(s.k), s.g) },
		func(s shot) string { return f("%s_%d.jpg", word(3*s.class+s.n%3), s.n/3) },
		func(s shot) string { return f("%d_%s_n.jpg", 5000+s.serial, s.hash) },
		func(s shot) string { return f("%s_%s_%d.jpg", word(s.class), word(10+s.g), s.k) },
		func(s shot) string { return s.hash + ".jpg" },
	} {
		set, _ := folders(name)
		if found := suspects(set); found != nil {
			t.Errorf("%s: %s", set.Train.Files[5], found[0].Pattern)
		}
		set.Test = set.Train // whose names restart in each split
		set.Train.Files, set.Test.Files = prefixed("train/", set.Train.Files), prefixed("test/", set.Test.Files)
		if found := suspects(set); found != nil {
			t.Errorf("%s: %s", set.Train.Files[5], found[0].Pattern)
		}
	}
}

func prefixed(folder string, files []string) (all []string) {
	for _, file := range files {
		all = append(all, folder+file)
	}
	return all
}

func TestCutsAgreeWithTheirPatterns(t *testing.T) {
	cuts := []cut{folderCut(0, 0), folderCut(1, 1), folderCut(0, 2), folderCut(1, 2)}
	for _, s := range slices.Concat(stems()...) {
		cuts = append(cuts, s.cut(0), s.cut(1), s.cut(2))
	}
	random, characters := rand.New(rand.NewPCG(1, 2)), []rune("ab患12_-. (//")
	for _, c := range cuts {
		re := regexp.MustCompile(c.pattern)
		for range 300 {
			var file, want string
			for range random.IntN(20) {
				file += string(characters[random.IntN(len(characters))])
			}
			if found := re.FindStringSubmatch(file); found != nil {
				want = found[1]
			}
			if start, end := c.find(file); file[start:end] != want {
				t.Fatalf("%s finds %q in %q, but its cut %q", c.pattern, want, file, file[start:end])
			}
		}
	}
}
