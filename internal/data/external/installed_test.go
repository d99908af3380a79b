package external

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/skip"
	"convoy/job"
)

// only returns Programs with one real converter.
func only(t *testing.T, program Program) *Programs {
	var paths [endOfPrograms]string
	paths[program] = Installed().paths()[program]
	if paths[program] == "" {
		t.Skipf("%v is not installed", program)
	}
	return &Programs{paths: func() [endOfPrograms]string { return paths }, timeLimit: timeLimit}
}

// Every installed converter gives the upright picture of testdata/make.py, or is passed over. With
// TEST_CONVERTERS, which CI sets, some converter must read each file.
func TestInstalledConverters(t *testing.T) {
	skip.Long(t)
	read := map[string]bool{}
	for program := magick; program < endOfPrograms; program++ {
		t.Run(commands[program], func(t *testing.T) {
			p := only(t, program)
			for name, file := range samples(t) {
				if h, _ := headerOf(file); !slices.Contains(programsFor(h), program) {
					continue
				}
				c, err := p.Convert(t.Context(), file)
				if errors.As(err, new(Missing)) {
					t.Logf("%s: %v", name, err)
				} else if err != nil {
					t.Errorf("%s: %v", name, err)
				} else {
					read[name] = true
					checkPicture(t, name, c)
				}
			}
		})
	}
	for name := range samples(t) {
		if !read[name] && os.Getenv("TEST_CONVERTERS") != "" {
			t.Errorf("no converter has read %s", name)
		}
	}
}

// checkPicture compares the middle of each quarter.
func checkPicture(t *testing.T, name string, c Converted) {
	want := [][4]int{{200, 40, 40, 230}, {40, 180, 60, 230}, {40, 40, 200, 230}}
	transparent := strings.HasPrefix(name, "alpha")
	if strings.HasPrefix(name, "grey") {
		want = want[1:2]
	}
	if c.Depth != imagefile.Plain {
		s, err := imagefile.ReadSamples(c.File, job.Bands{})
		if err != nil || len(s.Bands) != 1 || s.Bands[0][0] != 40*16+5 || s.Bands[0][47] != 180*16+5 || s.High != float32(int(1)<<c.bits-1) {
			t.Errorf("%s: %.80q, %v", name, c.File, err)
		}
		return
	}
	m, err := imagefile.Decode(c.File, imagefile.Options{Background: imagefile.Black})
	if err != nil || m.Depth != imagefile.Plain || m.Lost != 0 || m.Channels != len(want) || m.Height != 32 || m.Width != 48 || m.Transparent != transparent {
		t.Errorf("%s: %.80q, %v", name, c.File, err)
		return
	}
	for channel, quarters := range want {
		if transparent {
			quarters[3] = 0
		}
		for q, v := range quarters {
			if got := int(m.Pixels[(channel*32+8+q/2*16)*48+12+q%2*24]); max(got-v, v-got) > 4 {
				t.Errorf("%s: channel %d of quarter %d is %d, want %d", name, channel, q, got, v)
			}
		}
	}
}
