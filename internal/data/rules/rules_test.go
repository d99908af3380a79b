package rules

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/job"
)

// example is a set's files, with semicolons between them. A path stands for 12 empty images, and
// PATH:HEADER|ROW for a table with 12 rows. {n} is a pet's number, {pet} its class, and {half} and
// {third} cut across the classes. A prefix such as 0-8 chooses some pets.
type example struct {
	files string
	o     dataset.Options
	want  string // a part of the classes, the error or the ambiguity
}

func (x example) inventory(t *testing.T) *inventory {
	dir := t.TempDir()
	write := func(path, content string) {
		path = filepath.Join(dir, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for line := range strings.SplitSeq(x.files, "; ") {
		first, end := 0, 12
		if n, _ := fmt.Sscanf(line, "%d-%d ", &first, &end); n == 2 {
			_, line, _ = strings.Cut(line, " ")
		}
		path, table, isTable := strings.Cut(line, ":")
		content, row, _ := strings.Cut(table, "|")
		for i := first; i < end; i++ {
			fill := strings.NewReplacer("{n}", fmt.Sprint(100+i), "{pet}", []string{"cat", "dog"}[i%2], "{half}", []string{"ana", "bo"}[min(i/8, 1)], "{third}", fmt.Sprint(i/4))
			if content += "\n" + fill.Replace(row); !isTable {
				write(fill.Replace(path), "")
			}
		}
		if isTable {
			write(path, content)
		}
	}
	x.o.Begin = func(string, int) func(int) { return func(int) {} }
	at, err := tree.New(nil).LocationOf(dir)
	if err != nil {
		t.Fatal(err)
	}
	return newInventory(at, tree.Request{Options: x.o})
}

const (
	inClasses = "{pet}/{n}.png; "
	byName    = ":file,label|{n}.png,{pet}"
)

func TestEveryRuleHasAnExample(t *testing.T) {
	examples := map[string][]example{
		"flags":            {{inClasses + "a.csv:file,x|{n}.png,{half}", dataset.Options{Table: job.Table{Path: "a.csv"}}, "[ana bo]"}},
		"record":           {{"part{third}/{n}.png; a.csv" + byName, dataset.Options{Recorded: true}, "[part0 part1 part2]"}},
		"images in tables": {{files: "a.parquet:PAR1|", want: "a.parquet"}},
		"same subfolders": {
			{files: "{half}/{pet}/{n}.png", want: "--train-from ana --test-from bo"},
			{files: "{pet}/{half}/{n}.png", want: "--train-from '*/ana' --test-from '*/bo'"},
			{files: "part{third}/{pet}/{n}.png; a.csv" + byName, want: "[cat dog]"},
			{files: "0-1 x/a.png; set/train/{pet}/{n}.png; set/test/{pet}/{n}.png", want: "--exclude ./x"},
		},
		"agreeing table": {{files: inClasses + "a.csv" + byName, want: "[cat dog]"}},
		"repository":     {{files: "0-1 docs/logo.png; src/{n}.png; a.csv:archivo,label|{n}.png,{pet}", want: "[cat dog]"}},
		"storage": {
			{files: "lote{third}/{n}.png; a.csv" + byName, want: "[cat dog]"},
			{files: "batch{third}/{n}.png; a.csv:archivo,tipo|{n}.png,{pet}", want: "[cat dog]"},
			{files: "0-8 camera/{n}.png; 8-12 drive/{n}.png; a.csv:archivo,tipo|{n}.png,{pet}", want: "[cat dog]"},
			{files: "batch{third}/{n}.png; a.csv:archivo,tipo,lugar|{n}.png,{pet},{half}", want: "--label-column tipo"},
		},
		"folders of the tables' splits": {
			{files: "0-8 treino/{n}.png; 8-12 test/{n}.png; 0-8 treino.csv:archivo,tipo|{n}.png,{pet}; 8-12 test.csv:archivo,tipo|{n}.png,{pet}", want: "[cat dog]"},
		},
		"declared labels": {{files: "{half}/{n}.png; a.csv" + byName, want: "--labels a.csv --train-from ana --test-from bo"}},
		"class folders": {
			{files: inClasses + "creditos.csv:archivo,autor|{n}.png,{half}", want: "[cat dog]"},
			{files: "0-11 ok/{n}.png; 11-12 defect/{n}.png; 0-11 a.csv:file,line|{n}.png,{pet}", want: "[defect ok]"},
			{files: inClasses + "a.csv:file,target|{n}.png,{n}.5", want: "[cat dog]"},
			{files: "grade{third}/{n}.png; creditos.csv:archivo,autor|{n}.png,{pet}", want: "[grade0 grade1 grade2]"},
			{files: "0-8 camera/{n}.png; 8-12 drive/{n}.png; a.csv:archivo,autor,lugar|{n}.png,{pet},x{third}", want: "[camera drive]"},
			{files: "0-8 raw/{n}.png; 8-12 mask/{n}.png", want: "[mask raw]"},
			{files: "0-6 cat/{half}{third}/{n}.png; 6-12 dog/{n}.png", want: "[cat dog]"},
		},
		"tables": {
			{files: "images/{n}.png; a.csv" + byName, want: "[cat dog]"},
			{files: "images/{n}.png; a.csv" + byName + "; b.csv:file,label|{n}.png,{half}", want: "--labels b.csv"},
			{files: "images/{n}.png; a.csv:file,label,split|{n}.png,{pet},{half}", want: "--train-from ana --test-from bo --split-column split"},
		},
		"file names": {{files: "{pet}.{n}.png", want: "--label-pattern"}},
	}
	for _, r := range rules {
		if len(examples[r.name]) == 0 {
			t.Errorf("the rule %q has no example", r.name)
		}
		for _, x := range examples[r.name] {
			v := x.inventory(t)
			s, err := v.find(t.Context())
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprint(s.Classes)
			}
			if v.rule != r.name || !strings.Contains(got, x.want) {
				t.Errorf("%s: the rule %q gives %s\nwant %q with %s", x.files, v.rule, got, r.name, x.want)
			}
		}
	}
}

func TestEverySuspicionHasAnExample(t *testing.T) {
	examples := map[string][]example{
		"cases":             {{files: "p{n}/a.png; a.csv:who,label|p{n},{pet}", want: "--labels a.csv --file-column who"}},
		"tables of splits":  {{files: "images/{n}.png; 0-8 treino.csv" + byName + "; 8-12 teste.csv" + byName, want: "--train-from treino.csv --test-from teste.csv"}},
		"folders of splits": {{files: "{half}/{pet}/{n}.png; a.csv" + byName, want: "--train-from ana --test-from bo"}},
		"other labels":      {{files: inClasses + "a.csv:archivo,tiempo|{n}.png,{third}", want: "--labels a.csv"}},
		"unread labels":     {{files: `{half}/{n}.png; survey.xml:<all>|<f name="{n}.png">{pet}</f>`, want: "survey.xml"}},
		"namesakes": {
			{files: "fotos/{n}.png; qzx/{n}.png; a.csv" + byName, want: "--exclude '**/qzx'"},
			{files: "{n}.png; qzx/{n}.png; meta/a.csv" + byName, want: "may also mean images such as 100.png"},
		},
		"parts of names": {
			{files: "{half}/{pet}_{n}.png", want: "--label-pattern"},
			{files: "{pet}/p{n}_{third}.png", want: "--label-pattern"},
			{files: inClasses + "{pet}/{n}.jpg", want: "--exclude '*.png'"},
			{"{pet}/abc/{n}_r0_c0.png; {pet}/qzx/{n}_r0_c0.png", dataset.Options{Layout: levels(0, 0).Layout}, "--exclude qzx"},
		},
		"measurements in paths": {{files: "0-30 {n}/a.png", want: "--labels none --target-column value"}},
		"partners": {
			{files: inClasses + "{pet}/{n}_qzx.png", want: "--exclude '*_qzx.png'"},
			{files: inClasses + "{pet}/qzx_{n}.png", want: "--exclude 'qzx_*.png'"},
			{files: inClasses + "{pet}/qzx/{n}.png", want: "--exclude qzx"},
			{files: inClasses + "qzx/{n}.png", want: "--exclude qzx"},
			{files: "{pet}/{pet}/{n}.png; {pet}/{pet} qzx/{n}.png", want: "--exclude '*\\ qzx'"},
			{files: "fotos/{n}.jpg; qzx/{n}.png", want: "qzx/100.png may be masks"},
		},
		"strays":          {{files: inClasses + "0-1 qzx/a.png", want: "--exclude './qzx/*.png'"}},
		"lists of splits": {{files: inClasses + "0-8 treino.txt:|{pet}/{n}.png; 8-12 teste.txt:|{pet}/{n}.png", want: "--train-from treino.txt --test-from teste.txt"}},
		"column of splits": {
			{files: "images/{n}.png; a.csv:file,label,holdout|{n}.png,{pet},{half}", want: "--train-from ana --test-from bo --split-column holdout"},
			{files: "images/{n}.png; a.csv" + byName + "; b.csv:file,holdout|{n}.png,{half}", want: "--split-column holdout"},
		},
	}
	for _, s := range suspicions {
		if len(examples[s.name]) == 0 {
			t.Errorf("the suspicion %q has no example", s.name)
		}
		for _, x := range examples[s.name] {
			found, err := x.inventory(t).find(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", x.files, err)
			}
			if d := s.find(found.evidence, t.Context(), found); d == nil || !strings.Contains(d.Error(), x.want) {
				t.Errorf("%s: the suspicion %q gives %v, want %s", x.files, s.name, d, x.want)
			}
		}
	}
}

func TestPlainFoldersGetNoWarning(t *testing.T) {
	for _, files := range []string{
		"{pet}/{n}.png", "cat/{n}.png; dog/{n}.png; fig/{n}.png", "with_mask/{n}-with-mask.png; without_mask/{n}.png", "{pet}/{pet}_{n}.png",
		"0-6 {pet}/IMG_{n}.png; 6-12 {pet}/DSC_{n}.png", "{pet}/s{n}_r0_c0.png; {pet}/s{n}_r0_c1.png", "{pet}/{pet}_day{third}/{n}.png", "c{third}/{n}.png",
		"{pet}/p{n}_0.png; {pet}/p{n}_1.png; {pet}/p{n}_2.png", "{pet}/{n}_0_0.png; {pet}/{n}_0_1.png; {pet}/{n}_1_0.png; {pet}/{n}_1_1.png",
		inClasses + "LICENSE.txt:|{pet}/{n}.png CC-BY {half}", inClasses + "a.csv:file,url|{n}.png,https://example.org/x{n}",
	} {
		v := example{files: files}.inventory(t)
		s, err := v.with(reading.Reading{}).find(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", files, err)
		}
		if warnings, err := v.settle(t.Context(), s); warnings != nil || err != nil {
			t.Errorf("%s: %v, %v", files, warnings, err)
		}
	}
}

// TestWhichPartsOfNamesStop: a part of the names that all classes share raises a question only with further evidence.
func TestWhichPartsOfNamesStop(t *testing.T) {
	three := func(form string) string {
		return strings.Join([]string{fmt.Sprintf(form, 0), fmt.Sprintf(form, 1), fmt.Sprintf(form, 2)}, "; ")
	}
	for files, want := range map[string]bool{
		three("{pet}/sub-{n}_slice-%d.png"):                   false,
		three("{pet}/{n}_frame0%d.png"):                       false,
		three("{pet}/{n}_z%d.png") + "; 0-8 {pet}/{n}_z3.png": false,
		"0-8 {pet}/a{n}.png; 8-12 {pet}/t{n}.png":             false,
		"{pet}/{half}_{n}.png":                                false,
		"{pet}/{third}_{n}.png":                               false,
		three("{pet}/{n}_w%d.png"):                            true,
		three("{pet}/{n}_channel-%d.png"):                     true,
		three("{pet}/{n}_mask%d.png"):                         true,
		"{pet}/{n}_dapi.png; {pet}/{n}_gfp.png":               true,
		"batch{third}/{pet}_{n}.png":                          true,
		"0-6 cat/{pet}_{n}.png; 6-12 dog/{pet}_{n}.png":       true,
	} {
		v := example{files: files}.inventory(t)
		s, err := v.with(reading.Reading{}).find(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", files, err)
		}
		if warnings, err := v.settle(t.Context(), s); (warnings != nil || err != nil) != want {
			t.Errorf("%s: %v, %v; want a question: %t", files, warnings, err, want)
		}
	}
}

// TestListOfARunReadsBack: leaked images have a split and no label there, and are no examples.
func TestListOfARunReadsBack(t *testing.T) {
	for _, leak := range []string{"test," + dataset.LeakedTest, "test," + dataset.SeenTest, "validation," + dataset.LeakedValidation} {
		v := example{files: "{pet}/{n}.png", o: dataset.Options{Table: job.Table{Path: filepath.Join(t.TempDir(), "images.csv")}}}.inventory(t)
		list := "file,label,label_from,split,reason,fold,group,new\n"
		for i := range 12 {
			pet := []string{"cat", "dog"}[i%2]
			cells := []string{pet + ",the folder names,train,", pet + ",the folder names,train,", pet + ",the folder names,test,", ",," + leak}[i/3]
			list += fmt.Sprintf("%s/%d.png,%s,,,\n", pet, 100+i, cells)
		}
		if err := os.WriteFile(v.o.Table.Path, []byte(list), 0o644); err != nil {
			t.Fatal(err)
		}
		s, err := v.with(reading.Reading{}).find(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", leak, err)
		}
		if warnings, err := v.settle(t.Context(), s); warnings != nil || err != nil || s.sizes() != "6 train, 3 test images" {
			t.Errorf("%s: %s, %v, %v", leak, s.sizes(), warnings, err)
		}
	}
}

// TestWhichFoldersOfSplitsStop: folders with the same classes only get a note if one table lists them all.
func TestWhichFoldersOfSplitsStop(t *testing.T) {
	for files, want := range map[string]bool{
		"{half}/{pet}/{n}.png; a.csv" + byName:                                 false,
		"{half}/{pet}/{n}.png; 0-8 a1.csv" + byName + "; 8-12 a2.csv" + byName: true,
	} {
		s, err := example{files: files}.inventory(t).find(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", files, err)
		}
		if d := s.evidence.suspectSplitFolders(t.Context(), s); d == nil || d.Stops != want {
			t.Errorf("%s: %+v, want an ambiguity whose Stops is %t", files, d, want)
		}
	}
}

// TestUnpairedMasksMayBeAClass: only a folder with one file for each image is left out without a question.
func TestUnpairedMasksMayBeAClass(t *testing.T) {
	for files, want := range map[string]bool{"{pet}/raw/{n}.png; 0-8 {pet}/mask/{n}.png": true, "{pet}/raw/{n}.png; {pet}/mask/{n}.png": false} {
		v := example{files: files}.inventory(t)
		s, err := v.with(reading.Reading{}).find(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", files, err)
		}
		if _, err := v.settle(t.Context(), s); strings.Contains(fmt.Sprint(err), "may be a class") != want {
			t.Errorf("%s: %v", files, err)
		}
	}
}

func TestValuesOfASplitColumn(t *testing.T) {
	for flags, want := range map[job.Layout]string{
		{TestFrom: "2"}:                               "8 train, 4 test images",
		{TrainFrom: "0", TestFrom: "2"}:               "4 train, 4 test images",
		{TrainFrom: "[01]", TestFrom: "2"}:            "8 train, 4 test images",
		{TrainFrom: "2", ValFrom: "1", TestFrom: "0"}: "4 train, 4 val, 4 test images",
		{TrainFrom: "0,1", TestFrom: "no such value"}: "no such file",
	} {
		for files, labels := range map[string]string{"images/{n}.png; a.csv:file,label,fold|{n}.png,{pet},{third}": "", inClasses + "a.csv:file,fold|{n}.png,{third}": job.TableNone} {
			s, err := example{files: files, o: dataset.Options{Layout: flags, Table: job.Table{Path: labels, SplitColumn: "fold"}}}.inventory(t).find(t.Context())
			got := fmt.Sprint(err)
			if err == nil {
				got = s.sizes()
			}
			if !strings.Contains(got, want) {
				t.Errorf("%s with %+v: %s, want %s", files, flags, got, want)
			}
		}
	}
}

// TestAStopOffersATableWithNamesakes: the question is about the folders, but the table has the labels.
func TestAStopOffersATableWithNamesakes(t *testing.T) {
	v := example{files: "{half}/fotos/{n}.png; {half}/qzx/{n}.png; a.csv" + byName}.inventory(t)
	_, err := v.with(reading.Reading{}).find(t.Context())
	if !reading.IsAmbiguity(err) {
		t.Fatal(err)
	}
	if got := v.explain(t.Context(), err).Error(); !strings.Contains(got, "--exclude '**/qzx'") {
		t.Errorf("no offer leaves out the folders qzx: %s", got)
	}
}

// TestOffersAreTried: of the folds' tables, only those of one fold are offered together.
func TestOffersAreTried(t *testing.T) {
	v := example{files: "images/{n}.png; 0-8 train_0.csv" + byName + "; 8-12 test_0.csv" + byName + "; 4-12 train_1.csv" + byName + "; 0-4 test_1.csv" + byName}.inventory(t)
	_, err := v.with(reading.Reading{}).find(t.Context())
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	if !is {
		t.Fatal(err)
	}
	ambiguity.Choices = append(ambiguity.Choices, reading.Choice{Add: labelsIn("*.csv")}, reading.Choice{Add: labelsIn("train_0.csv,test_0.csv")})
	tried := v.working(t.Context(), ambiguity.Choices, nil)
	kept, failure := tried.kept, tried.failure
	if len(kept) != 2 || !strings.Contains(kept[1].Meaning, "train_1.csv, test_1.csv (8 train, 4 test images)") || failure == nil {
		t.Errorf("offers %v, first failure %v", kept, failure)
	}
}
