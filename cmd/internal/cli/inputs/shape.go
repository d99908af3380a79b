package inputs

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/job/reading"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/nn"
)

// This file has --input and --classes, which stand in for a job's data set.

// The same limits as a recipe has.
const (
	maxClasses = 1 << 16
	maxValues  = 1 << 26
)

// ImageShape is the --input flag.
type ImageShape nn.Shape

func (s *ImageShape) Type() string { return "CxHxW" }

func (s *ImageShape) String() string {
	if *s == (ImageShape{}) {
		return ""
	}
	return strings.ReplaceAll(nn.Shape(*s).String(), "×", "x")
}

func (s *ImageShape) Set(text string) error {
	text = strings.ReplaceAll(text, "×", "x")
	if _, err := fmt.Sscanf(text+"\n", "%dx%dx%d\n", &s.C, &s.H, &s.W); err != nil || min(s.C, s.H, s.W) < 1 {
		return errors.New("want channels, height and width, as in 3x32x32")
	}
	if s.C > maxValues/s.H/s.W {
		return fmt.Errorf("want at most %d values", maxValues)
	}
	return nil
}

// CheckClasses checks the value of --classes.
func CheckClasses(n int) error {
	if n < 2 || n > maxClasses {
		return failure.Usagef("--classes %d: want 2 to %d", n, maxClasses)
	}
	return nil
}

// DataUnlessDescribed reads a job's data set. If the command line has both --input and --classes,
// it reads nothing and returns the zero value.
func DataUnlessDescribed(c *cobra.Command, f *job.File) (job.Data, error) {
	if c.Flags().Changed("input") && c.Flags().Changed("classes") {
		return job.Data{}, nil
	}
	set, err := prepare.Opener{}.Data(c.Context(), f)
	if reading.IsAmbiguity(err) {
		return job.Data{}, err
	} else if err != nil {
		return job.Data{}, fmt.Errorf("%w; or give --input and --classes", err)
	}
	return set.Manifest.ForRecipe(), set.Close()
}
