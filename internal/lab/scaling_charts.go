package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/formats/picture"
	"convoy/internal/text"
)

// Panels returns the charts of a result, with a curve for each number of coordinators.
func (r ScalingResult) Panels() []picture.Panel {
	panels := []picture.Panel{
		{Title: "throughput, images/s"},
		{Title: "speed-up over train", Ideal: picture.Proportional},
		{Title: "speed-up over 1 worker", Ideal: picture.Proportional},
		{Title: "efficiency over train, %", Ideal: picture.Complete},
		{Title: "workers that computed", Ideal: picture.Proportional},
	}
	if r.SimulateSeconds > 0 {
		panels[0].Title = "simulated images/s"
	}
	if r.Link != "" {
		panels = append(panels, picture.Panel{Title: "busiest link ÷ gradient"})
	}
	points := slices.SortedStableFunc(slices.Values(r.Points), func(a, b ScalingPoint) int {
		return cmp.Or(cmp.Compare(a.Replicas, b.Replicas), cmp.Compare(a.Workers, b.Workers))
	})
	for i, p := range points {
		values := []float64{p.ImagesPerSec, p.SpeedUpOverTrain, p.SpeedUp, 100 * p.EfficiencyOverTrain, p.Busy}
		if r.Link != "" {
			values = append(values, p.Traffic.BusiestGradients)
		}
		for k, y := range values {
			c := &panels[k]
			if i == 0 || p.Replicas != points[i-1].Replicas {
				c.Series = append(c.Series, picture.Series{Name: "measured with " + text.NumberOf(p.Replicas, "coordinator")})
			}
			s := &c.Series[len(c.Series)-1]
			s.Points = append(s.Points, picture.Point{X: float64(p.Workers), Y: y})
			if k == 0 {
				s.Low, s.High = append(s.Low, p.Min), append(s.High, p.Max)
			}
		}
	}
	return panels
}

// Panels returns a chart for each link, with a curve for each run.
func (t Times) Panels() (panels []picture.Panel) {
	var links []TimeEstimate // the first of each
	unit, seconds := "seconds", 1.0
	for _, e := range t.Estimates {
		if e.Basis != Alone && !slices.ContainsFunc(links, func(known TimeEstimate) bool { return known.Link == e.Link }) {
			links = append(links, e)
		}
		if e.Seconds > 600 {
			unit, seconds = "minutes", 60
		}
	}
	if len(links) == 0 {
		links = t.Estimates[:1]
	}
	for _, link := range links {
		p := picture.Panel{Title: unit + text.If(link.Basis != Alone, fmt.Sprintf(" on %s (%s)", link.LinkName(), link.Basis)), Log: true}
		for _, r := range t.Runs {
			s := picture.Series{Name: seriesName(t, r)}
			for _, e := range t.Estimates {
				if e.Folder == r.Folder && (e.Basis == Alone || e.Link == link.Link) {
					s.Points = append(s.Points, picture.Point{X: float64(e.Workers), Y: e.Seconds / seconds})
				}
			}
			p.Series = append(p.Series, s)
		}
		panels = append(panels, p)
	}
	return panels
}

func seriesName(t Times, r TrainedRun) string {
	about := []string{cmp.Or(t.Model, r.Model), fmt.Sprint("batch ", r.Batch), text.NumberOf(r.LocalSteps, "local step"), r.Wire}
	outcome := "after " + text.NumberOf(r.Needed, "epoch")
	if r.Needed == 0 {
		outcome = "not reached in " + text.NumberOf(r.Epochs, "epoch")
	}
	return fmt.Sprintf("%s: %s %s%s", strings.Join(about, ", "), t.Measure().Format(t.Accuracy), outcome, text.If(t.Model != "", ", assumed from "+r.Model))
}

// LinkName names the link in tables and charts.
func (e TimeEstimate) LinkName() string {
	if e.Basis == Alone {
		return "none"
	}
	return cmp.Or(e.Link, "loopback")
}
