package job_test

import (
	"strings"
	"testing"

	"convoy/internal/job/coding"
	"convoy/job"
)

func windowOf(t *testing.T, text string) job.Intensity {
	v, err := job.ParseValues(text, "")
	if err != nil {
		t.Fatal(err)
	}
	return v.Intensity
}

func level(f coding.File, v float32) coding.File {
	f.Deep, f.Look = true, coding.Look{Known: true, Level: v}
	return f
}

func described(files ...coding.File) coding.Files {
	var all []*coding.File
	for i := range files {
		all = append(all, &files[i])
	}
	return coding.Of(len(all), all...)
}

var (
	ct          = coding.File{Deep: true, DICOM: true, Hounsfield: true, Slope: 1, Intercept: -1024}
	monochrome1 = coding.File{Deep: true, DICOM: true, Bits: 12, Inverted: true, Mirror: 4095}
)

func TestCodingNotices(t *testing.T) {
	bits := func(n uint8) coding.File { return coding.File{Deep: true, DICOM: true, Bits: n} }
	cells := described(level(coding.File{}, 900), level(coding.File{}, 1100))
	for name, c := range map[string]struct {
		trained      coding.Files
		window, want string
		file         coding.File
	}{
		"fewer bits":                   {described(bits(15)), "0:32000", "`--intensity 0:4000`", bits(12)},
		"more bits":                    {described(bits(10), bits(12)), "0:4000,0:8", "`--intensity 0:16000,0:32`", bits(14)},
		"bits of the training":         {described(bits(10), bits(12)), "0:4000", "", bits(10)},
		"only declared bits":           {described(level(bits(16), 1000)), "0:4000", "", level(bits(12), 900)},
		"a bright class in fewer bits": {described(level(bits(14), 2000), level(bits(14), 8000)), "0:16000", "is 12 bits", level(bits(12), 2000)},
		"a released model":             {coding.Files{}, "0:33000", "`--intensity 0:4125`", bits(12)},
		"its own bits":                 {coding.Files{}, "0:4100", "", bits(12)},
		"8 bits":                       {cells, "0:4000", "have 8 bits", coding.File{}},
		"8 bits in the training":       {described(coding.File{}, bits(12)), "0:4000", "", coding.File{}},
		"the full range":               {described(bits(15)), "full", "", bits(12)},
		"darker":                       {cells, "0:4000", "far lower", level(coding.File{}, 250)},
		"brighter":                     {cells, "0:4000", "far higher", level(coding.File{}, 4000)},
		"a little brighter":            {cells, "0:4000", "", level(coding.File{}, 1500)},
		"a sky around zero":            {described(level(coding.File{}, -0.1), level(coding.File{}, 0.1)), "-100:2900", "", level(coding.File{}, 2)},
		"other anatomy in CT":          {described(level(ct, 30), level(ct, 40)), "-1000:1000", "", level(ct, -800)},
		"an array of CT":               {described(ct), "-1000:1000", "intercept -1024", level(coding.File{}, 1000)},
		"an inverted array":            {described(monochrome1), "0:4000", "`v = 4095 - v`", level(coding.File{}, 1000)},
		"the other polarity":           {described(monochrome1), "0:4000", "", bits(12)},
		"an inverted display":          {cells, "0:4000", "`--intensity 0:4000,inverted=no`", level(coding.File{TIFF: true, Inverted: true}, 64000)},
		"inverted in 16 bits":          {cells, "0:4000", "`--intensity 0:4000,inverted=4095`", level(coding.File{DICOM: true, Inverted: true}, 63000)},
	} {
		trained := coding.Trained{Files: c.trained, Window: windowOf(t, c.window)}
		if got := trained.Notice(described(c.file), trained.Window); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		if got := trained.Notice(described(c.file), windowOf(t, "1:2")); got != "" && c.file.Deep {
			t.Errorf("%s: the user's window gets %q", name, got)
		}
	}
}

func TestStepsHaveOnlyNumbersThatAllFilesShare(t *testing.T) {
	pet, wider := ct, monochrome1
	pet.Slope, wider.Mirror = 0.5, 65535
	for want, d := range map[string]coding.Files{
		"rescale the stored values with":          described(ct, pet),
		"`v = lowest + highest - v`":              described(monochrome1, wider, monochrome1),
		"the file's nodata value 65535 to NaN":    described(coding.File{Masks: true, Missing: 65535}),
		"by the slope 1 and the intercept -1024 ": described(ct, ct),
	} {
		if got := d.Steps(job.Intensity{}); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		if back, err := coding.Parse(d.Text()); back != d || err != nil {
			t.Errorf("%s gives %+v, %v", d.Text(), back, err)
		}
	}
	if got := described(monochrome1).Steps(job.Intensity{AsStored: true}); got != "" {
		t.Errorf("values that stay as they are need %q", got)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{"[", `{"bits":[12,8]}`, `{"bands":-1}`, `{"inverted":"yes"}`, `{"levels":[2,1]}`} {
		if _, err := coding.Parse(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
