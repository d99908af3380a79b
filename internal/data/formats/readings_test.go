package formats_test

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
	"convoy/internal/job/reading"
	"convoy/internal/test/datafiles"
)

// spread fills in a pattern as perPet does. {part} is 0, 1 or 2, and cuts across the classes.
func spread(pattern string, first, end int) (list []string) {
	for i, text := range perPet(pattern, first, end) {
		list = append(list, strings.ReplaceAll(text, "{part}", fmt.Sprint((first+i)/4)))
	}
	return list
}

// laidOut makes files from lines. Each has an optional range of pets such as 0-8, and then PATH for their
// images, !PATH for other images, PATH=TEXT for a file each, or PATH:HEADER|ROW for a table. A folder
// whose name ends with .tar is packed.
func laidOut(t *testing.T, lines ...string) string {
	files := petFiles{}
	for _, line := range lines {
		first, end := 0, 12
		if bounds := regexp.MustCompile(`^\d+-\d+ `).FindString(line); bounds != "" {
			_, _ = fmt.Sscanf(bounds, "%d-%d", &first, &end) // it matches
			line = line[len(bounds):]
		}
		pattern, text, isText := strings.Cut(line, "=")
		if path, table, isTable := strings.Cut(line, ":"); isTable && !isText {
			header, row, _ := strings.Cut(table, "|")
			files[path] = []byte(header + "\n" + strings.Join(spread(row, first, end), "\n"))
			continue
		}
		for i, path := range spread(pattern, first, end) {
			if other, is := strings.CutPrefix(path, "!"); is {
				files[other] = datafiles.Grey(t, 2, 2, byte(i))
			} else if files[path] = datafiles.Grey(t, 2, 2, byte(10+20*(first+i))); isText {
				files[path] = []byte(spread(text, first, end)[i])
			}
		}
	}
	for _, path := range slices.Collect(maps.Keys(files)) {
		if stem, _, packed := strings.Cut(path, ".tar/"); packed && files[stem+".tar"] == nil {
			files[stem+".tar"] = asTar(t, moved(files, stem+".tar/", ""))
		}
	}
	maps.DeleteFunc(files, func(path string, _ []byte) bool { return strings.Contains(path, ".tar/") })
	return datafiles.Write(t, files)
}

// flagsIn reads flags whose values have no spaces.
func flagsIn(line string) (r reading.Reading) {
	for _, f := range r.Fields() {
		if m := regexp.MustCompile(`--` + f.Flag + ` (\S+)`).FindStringSubmatch(line); m != nil {
			*f.Value = strings.Trim(m[1], `'"`)
		}
	}
	return r
}

func openAs(t *testing.T, dir string, r reading.Reading, recorded bool) (*data.Set, error) {
	return data.OpenWith(t.Context(), "some", dir, data.Options{Table: r.Table, Layout: r.Layout, Recorded: recorded})
}

// story is a way to store the pets, and how a user gets them.
type story struct {
	files  string // lines for laidOut, with semicolons between them
	flags  string // given from the start
	answer string // a part of the choice to take; "" if the set must not stop
	says   string // in the notes
}

// tell checks that each story ends with the digest of plain folders, and that a run would resume with it.
func tell(t *testing.T, plain string, stories map[string]story) {
	want := mustOpen(t, laidOut(t, plain), data.Options{}).Manifest.Digest()
	for name, s := range stories {
		t.Run(name, func(t *testing.T) {
			dir, r := laidOut(t, strings.Split(s.files, "; ")...), flagsIn(s.flags)
			set, err := openAs(t, dir, r, false)
			if s.answer != "" {
				r = r.With(choiceWith(t, err, s.answer))
				set, err = openAs(t, dir, r, false)
			}
			if err != nil {
				t.Fatalf("with %s: %v", r, err)
			}
			if set.Warnings != nil {
				t.Errorf("with %s: warnings %v", r, set.Warnings)
			}
			if notes := strings.Join(set.Notes, "\n"); set.Manifest.Digest() != want || !strings.Contains(notes, s.says) || set.LabelsFrom == "" {
				t.Fatalf("with %s: %d+%d examples of %q from %s; notes:\n%s", r, set.Manifest.Train, set.Manifest.Test, set.Manifest.ClassNames, set.LabelsFrom, notes)
			}
			r = r.With(flagsIn("--labels " + set.LabelTable)).With(reading.Reading{Layout: set.SplitSources})
			if set, err = openAs(t, dir, r, true); err != nil || set.Manifest.Digest() != want {
				t.Errorf("a record with %s: another set, or %v", r, err)
			}
		})
	}
}

// TestRecordKeepsTheFirstOfRivalTables: a command is asked which table has the labels, but a stored job is not.
func TestRecordKeepsTheFirstOfRivalTables(t *testing.T) {
	dir := laidOut(t, "img/{nn}.png", "0-8 train.csv:file,label|{nn}.png,{pet}", "0-8 train_fixed.csv:file,label|{nn}.png,x{part}", "8-12 more/c.csv:file,label|{nn}.png,{pet}")
	r := flagsIn("--test-from more/c.csv")
	if _, err := openAs(t, dir, r, false); !reading.IsAmbiguity(err) {
		t.Errorf("a command gets no question: %v", err)
	}
	if set, err := openAs(t, dir, r, true); err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"cat", "dog"}) {
		t.Errorf("a record gives %v, %v", set, err)
	}
}

// inFull returns warnings with all their choices, as `data check` shows them.
func inFull(warnings []core.Warning) (text string) {
	for _, w := range warnings {
		text += w.Finding + ": " + w.Remedy() + "\n"
	}
	return text
}

func choiceWith(t *testing.T, err error, part string) reading.Reading {
	t.Helper()
	if ambiguity, is := errors.AsType[*reading.Ambiguity](err); is {
		for _, c := range ambiguity.Choices {
			if strings.Contains(c.Meaning+" "+strings.Join(c.Add.Arguments(), " "), part) {
				return c.Add
			}
		}
	}
	t.Fatalf("no choice with %q in: %v", part, err)
	return reading.Reading{}
}

const (
	inClasses = "{pet}/{nn}.png"
	inSplits  = "{split}/{pet}/{nn}.png"
	byName    = ":file,label|{nn}.png,{pet}"
)

func TestPlainLayoutsDoNotStop(t *testing.T) {
	tell(t, inClasses, map[string]story{
		"wrapper and preview": {files: "set/{pet}/{nn}.png; !preview.png; README.txt=see 00.png", says: "preview.png"},
		"agreeing table":      {files: inClasses + "; a.csv:file,class_id|{nn}.png,{cat}", says: "--labels a.csv"},
		"one-hot table":       {files: inClasses + "; a.csv:file,cat,dog|{nn}.png,{cat},{dog}"},
		"credits":             {files: inClasses + "; info.csv:file,photographer|{nn}.png,Ann{part}", says: "--labels info.csv --label-column photographer"},
		"sizes and labels":    {files: "img/{nn}.png; a.csv:file,bytes|{nn}.png,10{part}; b.csv" + byName, says: "bytes"},
		"credits and preview": {files: "set/{pet}/{nn}.png; !preview.png; info.csv:file,photographer|{nn}.png,Ann{part}", says: "info.csv"},
		"captions":            {files: inClasses + "; {pet}/{nn}.txt=pet number {n}"},
		"boxes":               {files: inClasses + "; {pet}/{nn}.txt={part} 0.5 0.5 0.2 0.2"},
		"features":            {files: inClasses + "; features.npz=PK", says: "numpy files"},
		"equal tables":        {files: "img/{nn}.png; a.csv" + byName + "; b.tsv" + byName},
		"cameras' names":      {files: "0-6 {pet}/DSC_{nn}.png; 6-12 {pet}/IMG_{nn}.png"},
		"coordinates":         {files: inClasses + "; list_bbox.csv:file,x_1,y_1|{nn}.png,{n},{part}", says: "list_bbox.csv"},
		"dates in classes":    {files: "{pet}/{pet}_day{part}/{nn}.png"},
	})
}

func TestLabelsBesideStorageFoldersAreNeverPassedOver(t *testing.T) {
	const stored = "batch{part}/{nn}.png"
	for file, others := range map[string]string{
		"labels.csv":      "labels.csv:key,label|other{nn}x,{pet}",
		"survey.json":     `0-1 survey.json={"images": [{"f": "` + strings.Join(spread("{nn}.png", 0, 12), `"}, {"f": "`) + `"}], "categories": []}`,
		"imagelabels.mat": "0-1 imagelabels.mat=MATLAB", ".xml": "batch{part}/{nn}.xml=<name>{pet}</name>",
	} {
		dir := laidOut(t, stored, others)
		_, err := openAs(t, dir, reading.Reading{}, false)
		datafiles.CheckError(t, err, []string{file, "a CSV file"})
		if set, err := openAs(t, dir, choiceWith(t, err, "--labels none"), false); err != nil || set.Warnings != nil {
			t.Errorf("%s: %+v, %v", file, set, err)
		}
	}
}

func TestOtherSizesAndSegmentationsAreNoExamples(t *testing.T) {
	tell(t, inClasses, map[string]story{
		"thumbnails": {files: inClasses + "; !{pet}/{nn}-150x150.png; !{pet}/{nn}@2x.png", answer: "they are not examples"},
	})
	_, err := openAs(t, laidOut(t, "JPEGImages/{nn}.png", "!SegmentationClass/{nn}.png"), reading.Reading{}, false)
	datafiles.CheckError(t, err, []string{"SegmentationClass/00.png may be masks"})
}

func TestATestTableDoesNotDisplaceTheOthers(t *testing.T) {
	dir := laidOut(t, "images/{nn}.png", "0-8 lists/trainval.txt"+byName, "8-12 lists/test.txt"+byName)
	if m := mustOpen(t, dir, data.Options{}).Manifest; m.Train != 8 || m.Test != 4 {
		t.Errorf("%d training and %d test examples, want 8 and 4", m.Train, m.Test)
	}
}

func TestReadingsCompete(t *testing.T) {
	const parts, shards = "HAM_images_part_{part}/{nn}.png; ", "shard-00{part}.tar/{nn}.png; shard-00{part}.tar/{nn}"
	tell(t, inClasses, map[string]story{
		"storage":           {files: parts + "meta.csv:image_id,dx|{nn},{pet}", says: "--labels none"},
		"a JSON map":        {files: parts + "labels.json={" + strings.Join(spread(`"{nn}.png": "{pet}"`, 0, 12), ",") + "}"},
		"dates":             {files: "2024-05-1{part}/{nn}.png; answers.txt:|{nn}.png {pet}", says: "--labels none"},
		"repository":        {files: "!doc/a.png; src/a/b/c/d/img/{nn}.png; src/a/b/c/d/labels.csv" + byName},
		"unknown storage":   {files: "0-6 anna/{nn}.png; 6-12 ben/{nn}.png; a.csv" + byName, answer: "--labels a.csv"},
		"another subject":   {files: inClasses + "; a.csv:file,weather|{nn}.png,fog{part}", answer: "the folders are"},
		"deeper subject":    {files: "data/{pet}/{nn}.png; !data/a.png; !assets/a.png; a.csv:file,weather|{nn}.png,fog{part}", flags: "--labels none", answer: "only data"},
		"swapped names":     {files: inClasses + "; a.csv:file,cat,dog|{nn}.png,{dog},{cat}", answer: "--labels none"},
		"rival table":       {files: "img/{nn}.png; train.csv:file,label|{nn}.png,{part}; train_fixed.csv" + byName, answer: "train_fixed"},
		"parts":             {files: "0-6 anna/{nn}.png; 6-12 ben/{nn}.png; 0-6 a1.csv" + byName + "; 6-12 a2.csv" + byName, flags: "--labels a1.csv,a2.csv", answer: "parts of one split"},
		"a table a folder":  {files: "batch{nn}/1.png; batch{nn}/info.csv=file,label\n1.png,{pet}"},
		"namesakes":         {files: "large/{nn}.png; !tiny/{nn}.png; a.csv" + byName, flags: "--labels a.csv", answer: "**/tiny"},
		"names":             {files: "{pet}.{nn}.png", answer: "of cat, dog)"},
		"views":             {files: "0-4 {pet}/{nn}_left.png; 4-8 {pet}/{nn}_right.png; 8-12 {pet}/{nn}_left.png", says: "--label-pattern"},
		"names in storage":  {files: "batch{part}/{pet} ({nn}).png", answer: "of cat, dog)"},
		"names at the end":  {files: "anna{part}/{nn}_{pet}.png", answer: "of cat, dog)"},
		"WebDataset":        {files: shards + ".cls={pet}; !assets/figure.png"},
		"wrapped shards":    {files: "a/b/c/d/{part}.tar/{nn}.png; a/b/c/d/{part}.tar/{nn}.cls={pet}; !a/preview.png"},
		"rival columns":     {files: "img/{nn}.png; a.csv:file,label|{nn}.png,{part}; b.csv:file,cat,dog|{nn}.png,{cat},{dog}", answer: "b.csv"},
		"JSON fields":       {files: shards + `.json={"a": {"kind": "{pet}"}, "light": "l{part}"}`, answer: "--label-column a.kind"},
		"a folder of texts": {files: "images/{nn}.png; labels/{nn}.txt={pet}\r\n"},
		"any ending":        {files: "{nn}.png; {nn}.png.kind={pet}", flags: "--labels .kind"},
		"inner classes":     {files: "batch{part}/{pet}/{nn}.png", answer: "inner folders"},
		"outer classes":     {files: "{pet}/side{part}/{nn}.png", says: "read as one class"},
		"deeper classes":    {files: "0-6 {pet}/big {pet}/{nn}.png; 6-12 {pet}/small {pet}/{nn}.png", answer: "outer folders"},
	})
}

func TestCompanions(t *testing.T) {
	stories := map[string]story{
		"channels":         {files: "{pet}/{nn}_green.png; !{pet}/{nn}_red.png; !{pet}/{nn}_blue.png", answer: "_green.png are examples"},
		"in names":         {files: "{nn}_{pet}.png; !{nn}_{pet}_mask.png", flags: `--label-pattern \d_(.+)\.png`, answer: "they are not"},
		"wrapper":          {files: "face_mask/{pet}/{nn}.png; !face_mask/{pet}/thumbs/{nn}.png", answer: "they are not"},
		"repository":       {files: "src/data/{pet}/{nn}.png; !doc/a.png", answer: "only src"},
		"beside the table": {files: "images/{nn}.png; !annotations/trimaps/{nn}.png; annotations/list.txt:|{nn} {pet}"},
		"a copy in parts":  {files: "a_{part}/{nn}.png; !b_{part}/{nn}.png; a.csv" + byName, flags: "--labels a.csv", answer: "**/b_"},
		"endings":          {files: inClasses + "; !{pet}/{nn}.bmp", answer: "*.bmp"},
		"tree":             {files: "rgb/{pet}/{nn}.png; !depth/{pet}/{nn}.png", answer: "only rgb"},
		"examples":         {files: "0-10 " + inClasses + "; 10-12 {pet}/09_mask.png", answer: "--exclude none"},
		"rows":             {files: "a/{nn}.png; !b/x{nn}.png; a.csv:file,label|{nn}.png,{pet}\nx{nn}.png,ox", flags: "--exclude b", says: "leaves out 12 images"},
		"table":            {files: inClasses + "; a.csv:file,label|{nn}.png,{part}", flags: "--exclude *.csv,typo", says: "typo matches nothing"},
		"archive":          {files: "a.tar/{pet}/{nn}.png; b.zip=broken", flags: "--exclude b.zip"},
		"any depth":        {files: inClasses + "; !cat/a/b/[1,2].png", flags: `--exclude cat/**/\[1\,2].png`},
	}
	for _, other := range []string{
		"!{pet}/{nn}_mask.png", "0-1 !{pet}/{nn}_Segmentation_1.png", "!{pet}/thumb_{nn}.png", "!{pet}/{nn}.thermal.png", "!{pet}/ground_truth/{nn}.png",
		"!masks/{nn}.png", "!{pet} GT/{nn}.png", "!docs/figure.png", "!unlabeled/x{nn}.png", "!test/x{nn}.png",
	} {
		stories[other] = story{files: inClasses + "; " + other, answer: "they are not examples"}
	}
	tell(t, inClasses, stories)
}

func TestOnlyStrayThumbnailsNeedNoAnswer(t *testing.T) {
	for stray, asks := range map[string]bool{"thumb-%03d.png": false, "%03d_mask.png": true} {
		for _, strays := range []int{1, 4} {
			files := many(t, 200, func(i int) string { return fmt.Sprintf("%s/%03d", []string{"cat", "dog"}[i%2], i) })
			for i := range strays {
				files["cat/"+fmt.Sprintf(stray, 2*i)] = datafiles.Grey(t, 2, 2, byte(250+i))
			}
			_, err := openAs(t, datafiles.Write(t, files), reading.Reading{}, false)
			if want := asks || strays > 2; reading.IsAmbiguity(err) != want || !want && err != nil {
				t.Errorf("%d such as %s: %v", strays, stray, err)
			}
		}
	}
}

func TestSourcesOfSplits(t *testing.T) {
	const train = "0-8 train/{pet}/{nn}.png; "
	tell(t, inSplits, map[string]story{
		"WebDataset":      {files: "{split}/{part}.tar/{nn}.png; {split}/{part}.tar/{nn}.cls={pet}"},
		"named shards":    {files: "{split}-000{part}.tar/{nn}.png; {split}-000{part}.tar/{nn}.cls={pet}"},
		"names":           {files: "{split}/{pet}_{nn}.png", answer: "of cat, dog)"},
		"splits inside":   {files: "{pet}/{split}/{nn}.png", answer: "outer folders"},
		"two folders":     {files: "0-8 old/{pet}/{nn}.png; 8-12 new/{pet}/{nn}.png", answer: "old is for training"},
		"two for train":   {files: "{split}_{part}/{pet}/{nn}.png", answer: "all of them"},
		"names inside":    {files: "0-8 treino/{pet}.{nn}.png; 8-12 test/{pet}.{nn}.png", answer: "file names"},
		"inside classes":  {files: "0-8 " + inClasses + "; 8-12 later/{pet}/{nn}.png", flags: "--test-from later"},
		"archive":         {files: train + "8-12 later.tar/{pet}/{nn}.png", flags: "--test-from later.tar"},
		"shards":          {files: "s{part}.tar/{nn}.png; s{part}.tar/{nn}.cls={pet}", flags: "--train-from s[01].tar --test-from s2.tar"},
		"tables":          {files: "img/{nn}.png; 0-8 a.csv" + byName + "; 8-12 b.csv" + byName, flags: "--train-from a.csv --test-from b.csv"},
		"one table":       {files: "p{part}/{nn}.png; a.csv" + byName, flags: "--test-from p2"},
		"table, folder":   {files: "0-8 img/{nn}.png; 0-8 a.csv" + byName + "; 8-12 b/{pet}/{nn}.png", flags: "--train-from a.csv --test-from b"},
		"folder's table":  {files: train + "8-12 b/{nn}.png; 8-12 b/gt.csv" + byName, flags: "--train-from train --test-from b"},
		"Tiny ImageNet":   {files: train + "8-12 val/images/{nn}.png; 8-12 val/val_annotations.txt:|{nn}.png\t{pet}\t7{cat}\t6{dog}\t63", says: "the splits come from"},
		"GTSRB":           {files: train + "8-12 Test/{nn}.png; 0-8 Train.csv" + byName + "; 8-12 Test.csv" + byName, says: "the splits come from"},
		"Food-101":        {files: "images/" + inClasses + "; 0-8 meta/train.txt:|{pet}/{nn}; 8-12 meta/test.txt:|{pet}/{nn}", says: "the splits come from"},
		"numbered labels": {files: inClasses + "; 8-12 test.txt:|{pet}/{nn}.png {cat}", says: "the splits come from"},
		"split column":    {files: inClasses + "; a.csv:file,split|{nn}.png,{split}", says: "the splits come from"},
		"CUB": {
			files: "images/" + inClasses + "; images.txt:|5{n} {pet}/{nn}.png; 8-12 train_test_split.txt:" + strings.Join(spread("5{n} 1", 0, 8), "\n") + "|5{n} 0", says: "the splits come from",
		},
		"CelebA": {
			files: "img/{nn}.png; a.csv" + byName + "; 8-12 list_eval_partition.txt:" + strings.Join(spread("{nn}.png 0", 0, 8), "\n") + "|{nn}.png 2", says: "the splits come from",
		},
	})
}

// TestRecordsKeepTheirReading: a run that took storage or masks for data resumes with them.
func TestRecordsKeepTheirReading(t *testing.T) {
	for files, want := range map[string]string{
		"part{part}/{nn}.png; a.csv" + byName:                                       "[part0 part1 part2] 12",
		"{part}.tar/{nn}.png; {part}.tar/{nn}.cls={pet}":                            "[0 1 2] 12",
		inClasses + "; !{pet}/{nn}_mask.png":                                        "[cat dog] 24",
		"img/{nn}.png; train.csv" + byName + "; new.csv:file,label|{nn}.png,{part}": "[cat dog] 12",
	} {
		set, err := openAs(t, laidOut(t, strings.Split(files, "; ")...), reading.Reading{}, true)
		if err != nil || fmt.Sprint(set.Manifest.ClassNames, set.Manifest.Train+set.Manifest.Test) != want {
			t.Errorf("%s: %+v, %v; want %s", files, set, err, want)
		}
	}
}

func TestFlagsThatDoNotFit(t *testing.T) {
	images, arrays := laidOut(t, inClasses, "list.txt:|{nn}.png", "gone.txt:gone.png|{nn}.png"), datafiles.Write(t, datafiles.TinyCIFAR10())
	for _, c := range [][3]string{
		{arrays, "--label-pattern (a)", "--label-pattern is for image files"},
		{arrays, "--test-from a", "--test-from is for image files"},
		{arrays, "--group-column a", "are for image files"},
		{images, "--label-pattern (a) --label-column b", "reads no table"},
		{images, "--label-pattern (ox)", "paths such as cat/01.png"},
		{images, "--labels .cls", "no image"},
		{images, "--blank absent", "has no table"},
		{images, "--group-column patient", "--group-pattern"},
		{images, "--exclude [", "is not a pattern"},
		{images, "--test-from nowhere", "no such file"},
		{images, "--test-from gone.txt", `"gone.png"`},
		{images, "--train-from list.txt --test-from list.txt", "one split"},
	} {
		_, err := openAs(t, c[0], flagsIn(c[1]), false)
		datafiles.CheckError(t, err, c[2:])
	}
}

// TestGroupsFromAnotherTable: the column of groups need not be in the source of the labels.
func TestGroupsFromAnotherTable(t *testing.T) {
	for _, files := range [][]string{{inClasses}, {"img/{nn}.png", "a.csv" + byName}} {
		set, err := formats.Read(t.Context(), "some", laidOut(t, append(files, "b.csv:file,Home|{nn}.png,h{part}")...), dataset.Options{
			Table: flagsIn("--group-column home").Table, Begin: func(string, int) func(int) { return func(int) {} }, Fits: func(dataset.Set, int) error { return nil },
			Reduces: func(dataset.Shape, int) bool { return false },
		})
		if err != nil {
			t.Fatal(err)
		}
		if a := set.Attributes; set.Close() != nil || set.Classes != 2 || len(a) != 1 || a[0].Name != "home" || a[0].Of(set.Train.Files[2]) != "h1" {
			t.Errorf("%s: classes %q, attributes %v", files, set.ClassNames, a)
		}
	}
}

// TestParquetAmongOthers: each way to read Parquet files beside other examples has its flags.
func TestParquetAmongOthers(t *testing.T) {
	want := mustOpen(t, laidOut(t, "0-8 "+inClasses), data.Options{}).Manifest.Digest()
	for answer, files := range map[string]petFiles{
		"a.parquet":        pets(t, "{pet}/{n}.png", 12, petFiles{"a.parquet": parquetFile(t, "zstd")}),
		"--labels ./a/":    {"a/train.parquet": parquetFile(t, "zstd"), "b/train.parquet": parquetFile(t, "test")},
		"parts of one set": {"a/0.parquet": parquetFile(t, "first"), "b/0.parquet": parquetFile(t, "second")},
	} {
		dir := datafiles.Write(t, files)
		_, err := openAs(t, dir, reading.Reading{}, false)
		if set, err := openAs(t, dir, choiceWith(t, err, answer), false); err != nil || set.Manifest.Digest() != want {
			t.Errorf("%s: another set, or %v", answer, err)
		}
	}
	dir := datafiles.Write(t, petFiles{"a.parquet": parquetFile(t, "zstd"), "b/0.parquet": parquetFile(t, "test")})
	if set, err := openAs(t, dir, flagsIn("--test-from b"), false); err != nil || set.Manifest.Train != 8 || set.Manifest.Test != 4 {
		t.Errorf("--test-from: %+v, %v", set, err)
	}
}
