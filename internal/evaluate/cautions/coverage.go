package cautions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// These kinds of cautions say that the figures cover less than a user may believe.
const (
	UntestedClasses = "untested_classes" // no scored example has some of the network's classes
	UnknownClasses  = "unknown_classes"  // the network lacks some classes of the scored set
	LeftOutImages   = "left_out_images"  // some images of the set's folder are not among its examples
	PartlyRead      = "partly_read"      // some examples lack channels, pages or frames of their files
	OtherValues     = "other_values"     // the values of the scored files differ from those of the training files, as with another depth
)

// IsAboutCoverage reports whether c says that the figures cover less, or other images, than a user may believe.
func (c Caution) IsAboutCoverage() bool {
	return c.Kind == UntestedClasses || c.Kind == UnknownClasses || c.Kind == LeftOutImages || c.Kind == PartlyRead || c.Kind == OtherValues || c.Kind == LeaksLeftOut || c.IsLeak()
}

// mostNamed is the number of classes that a caution names, as in api.Measured.
const mostNamed = 5

// unknownClasses cautions if the figures leave out images or labels whose classes the network lacks.
func (e Evaluated) unknownClasses() []Caution {
	u := e.Unknown
	if u.Examples == 0 {
		return nil
	}
	all, n := e.Examples+u.Unscored, len(u.Classes)
	accuracy := float64(u.Correct) / float64(all)
	c := Caution{Unknown: u.Classes[:min(n, mostNamed)], UnknownCount: n, UnknownExamples: u.Examples, Examples: all, Overall: &accuracy}
	omitted := fmt.Sprintf("%d of the %d images", u.Examples, all)
	if u.Unscored == 0 {
		omitted = "a label of " + omitted
	}
	return []Caution{c.saying(notice.Cautionf(UnknownClasses, "The network does not know the class%s %s, so the figures leave out %s. With those images counted as mistakes, the %s is %s.",
		text.If(n > 1, "es"), u.Listed, omitted, cmp.Or(text.If(e.Scores.Kind().Has(target.Ranking), "accuracy"), "exact match ratio"), text.Percent(accuracy)).
		Advise("Train on images of %s, or use the network's own names.", these(n)))}
}

func these(classes int) string {
	if classes == 1 {
		return "this class"
	}
	return "these classes"
}

// spareOutputs returns the number of the network's outputs that stand for no class, and the first of them.
func (e Evaluated) spareOutputs() (n int, some []uint32) {
	sizes := e.Job.GetCopies().GetClasses()
	if sizes.GetEmpty() == 0 || FactsOfJob(e.Job).Source().Outputs == 0 {
		return 0, nil
	}
	return int(sizes.Empty), sizes.SomeEmpty
}

// untestedClasses cautions if some of the network's classes have no scored example.
func (e Evaluated) untestedClasses() []Caution {
	spare, someSpare := e.spareOutputs()
	m, all := e.Scores.Measured, e.Recipe.Data.Classes-spare
	n := all - int(m.GetOccurring())
	if n <= 0 || m.GetOccurring() == 0 { // earlier releases have not counted them
		return nil
	}
	absent := lists.Where(m.SomeAbsent, func(class uint32) bool { return !slices.Contains(someSpare, class) })
	c := Caution{Untested: lists.Map(absent[:min(n, len(absent))], e.name), UntestedCount: n}
	cover := fmt.Sprintf("The %s cover only %d of the %d classes", e.of("figures"), m.Occurring, all)
	if e.Published { // few users want most of its classes
		return []Caution{c.saying(notice.Cautionf(UntestedClasses, "%s of the published network, and an answer among the others counts as a mistake.", cover).
			Advise("A network that is fine-tuned on your classes gives only those."))}
	}
	if len(c.Untested) > 0 {
		cover += ": no evaluated image has " + classList(c.Untested, n)
	}
	cause, remedy := e.whyUntested(n)
	return []Caution{c.saying(notice.Cautionf(UntestedClasses, "%s.%s", cover, text.If(cause != "", " "+cause)).Advise("%s", remedy))}
}

// whyUntested gives the cause, which may be "", and the remedy for n classes.
func (e Evaluated) whyUntested(n int) (cause, remedy string) {
	held := e.holdout()
	switch spent := int(held.GetSpentClasses()); {
	case e.Split == PooledSplit:
		return "", "Add training images of " + these(n) + "."
	case held == nil:
		return "", "Evaluate a folder that has new images of " + these(n) + " too."
	case !held.SetAside:
		return "", fmt.Sprintf("The %s split is the data set's own: add images of %s to it.", e.Split, these(n))
	case spent == 0:
		return "An image is held out only if its class has another one for training that is neither a duplicate nor in the same group.", "Add images of " + these(n) + "."
	case spent < n:
		return fmt.Sprintf("The images of %d of these classes have trained %s, and the others have too few independent images to hold one out.", spent, e.earlierModel()), "Add new images of them."
	}
	return fmt.Sprintf("The images of %s have trained %s, so none is held out.", these(n), e.earlierModel()),
		fmt.Sprintf("Add new images of %s%s.", these(n), text.If(!e.Recipe.Taught(), ", or train without the earlier run's weights"))
}

// earlierModel names what a job has learned from, besides its images.
func (e Evaluated) earlierModel() string {
	switch r := e.Recipe; {
	case !r.Taught():
		return "the initial weights"
	case r.Stored() == job.Start{}:
		return "the teacher"
	}
	return "the teacher or the initial weights"
}

// leftOutImages cautions if the set's account has left-out images whose reason is not intended.
func (e Evaluated) leftOutImages() []Caution {
	c, reasons := Caution{LeftOutBy: map[string]int{}}, []string(nil)
	for _, l := range e.Set.Counts.GetLeftOut() { // a client has sent the texts
		if core.IsPart(l.Reason) {
			continue
		}
		c.LeftOut, c.LeftOutBy[l.Reason] = c.LeftOut+int(l.Images), c.LeftOutBy[l.Reason]+int(l.Images)
		reasons = append(reasons, printable.Text(l.Text))
	}
	if reasons == nil {
		return nil
	}
	n := notice.Cautionf(LeftOutImages, "The data set leaves out %s.", strings.Join(reasons, ". It also leaves out "))
	if slices.ContainsFunc(e.Set.Counts.GetLeftOut(), func(l *api.LeftOut) bool { return core.IsMisplaced(l.Reason) }) {
		n.Weight = notice.Grave
	}
	return []Caution{c.saying(n)}
}

// partlyRead cautions if examples lack parts of their files.
func (e Evaluated) partlyRead() []Caution {
	c, parts := Caution{LeftOutBy: map[string]int{}}, []string(nil)
	for _, l := range e.Set.Counts.GetLeftOut() {
		if core.IsPart(l.Reason) {
			c.LeftOutBy[l.Reason], parts = int(l.Images), append(parts, printable.Text(l.Text)+".")
		}
	}
	if parts == nil {
		return nil
	}
	return []Caution{c.saying(notice.Cautionf(PartlyRead, "%s", strings.Join(parts, " ")))}
}

// LacksParts reports whether so many examples lack parts of their files that this may be why a network has
// not learned: a tenth of them.
func LacksParts(counts *api.Copies, d job.Data) bool {
	return slices.ContainsFunc(counts.GetLeftOut(), func(l *api.LeftOut) bool {
		return core.IsPart(l.Reason) && 10*int(l.Images) >= d.Labelled()+d.Val+d.Test
	})
}

func (e Evaluated) otherValues() []Caution {
	if e.Unlike == "" {
		return nil
	}
	return []Caution{Caution{}.saying(notice.Cautionf(OtherValues, "The figures may be too low. In some or all images, %s.", e.Unlike))}
}
