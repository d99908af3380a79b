package prepare

import (
	"fmt"
	"slices"
	"strings"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/job"
)

// earlierSkipped reports whether the run that o is Like has left out broken files of the folder of f, and
// f does not say otherwise.
func (o Opener) earlierSkipped(f job.File) bool {
	return o.earlier.data.SkipBroken && !f.Gives("data.skip_broken") && o.earlier.data.Dir != "" && o.earlier.data.Dir == folderOf(f)
}

// noteSkipped tells the user of the images that a set, which has just been read from its files, has left out.
func noteSkipped(f job.File, set *data.Set) {
	args := slices.Concat([]string{"data", "check", f.Data.Dir}, reading.Of(f.Data).Arguments(), []string{"--skip-broken", "-o", "json"})
	for i := range set.LeftOut {
		if l := &set.LeftOut[i]; l.Skipped != nil {
			l.Listing = platform.Coordinator(args...)
			core.Tell(set, notice.Notef(l.Reason, "left out %s", l))
		}
	}
}

// recordedSkipped returns data.skipped, or "" if the user has chosen the images again.
func recordedSkipped(f job.File) string {
	keys := lists.Map(new(reading.Reading).Fields(), reading.Field.Key)
	keys = append(keys, "data", "data.name", "data.dir", "data.test_split", "data.validation", unlabelledKey)
	if slices.ContainsFunc(keys, f.Overridden) {
		return ""
	}
	return f.Data.Skipped
}

// recordSkipped stores in f a hash of the names of the images that its set has left out, and one of those that
// it has kept. A file that was repaired or has broken changes both, and a recorded job then fails. One hash
// alone changes if images were added or removed, which no job file prevents.
func recordSkipped(f *job.File, set *data.Set) error {
	recorded := recordedSkipped(*f)
	f.Data.Skipped = ""
	if !f.Data.SkipBroken || set.LabelsFrom == "" && f.Data.UnlabelledDir == "" {
		return nil
	}
	var skipped, kept []string
	for _, l := range set.LeftOut {
		skipped = append(skipped, l.Skipped...)
	}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		files, err := set.Files(split)
		if err != nil {
			return err
		}
		kept = append(kept, files...)
	}
	skippedNow, keptNow := hashOfNames(skipped), hashOfNames(kept)
	if skippedThen, keptThen, _ := strings.Cut(recorded, "-"); recorded != "" && skippedThen != skippedNow && keptThen != keptNow {
		now := "none"
		if len(skipped) > 0 {
			now = lists.First(skipped, 3)
		}
		return failure.Usage(f.Errorf("data.skipped", "the broken files are not the ones that the run has left out, so the job would train on other images "+
			"(broken now: %s): restore the files, or train on those that can be read now with `%s`", printable.Text(now), platform.Command("--data-dir", f.Data.Dir)))
	}
	f.Data.Skipped = skippedNow + "-" + keptNow
	return nil
}

// hashOfNames does not depend on their order.
func hashOfNames(names []string) string {
	var sum uint64
	for _, name := range names {
		sum += digest.Bytes([]byte(name))
	}
	return fmt.Sprintf("%016x", sum)
}
