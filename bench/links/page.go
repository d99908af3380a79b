package main

import (
	"fmt"
	"os"
	"path/filepath"

	"convoy/bench/report"
	"convoy/bench/scaling"
	"convoy/internal/formats/picture"
)

// A line is a measured point beside its prediction.
type line struct {
	scaling.Point
	of    *scaling.Result
	model scaling.Prediction
}

func (s settings) writePage() error {
	part := func(name, heading string, show func([]line) (string, error)) report.Part {
		return report.Part{Name: name, Heading: heading, Table: func(origins *report.Table) (string, error) {
			lines, err := s.read(name, origins)
			if err != nil || len(lines) == 0 {
				return "", err
			}
			return show(lines)
		}}
	}
	return report.WritePage(s.page, "Scaling", []report.Part{
		part("real", "Measured: real arithmetic, 1 Gbit/s", func(l []line) (string, error) { return speedTable(l), nil }),
		part("simulated", "Measured: simulated computation, 1 Gbit/s", s.simulated),
		part("bytes", "Measured: simulated computation, other links", func(l []line) (string, error) { return bytesTable(l), nil }),
		{Name: "paper", Heading: "On paper: 1 to 1,024 workers", Table: s.paper},
	})
}

// read returns the lines of all raw files of a part.
func (s settings) read(part string, origins *report.Table) (lines []line, err error) {
	for _, c := range all {
		if c.part != part {
			continue
		}
		var file raw
		found, err := report.ReadRaw(s.path(c), &file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.path(c), err)
		}
		if found {
			origins.From(c.name(), file.Origin, file.Others)
		}
		for _, r := range file.Results {
			more, err := predict(&r)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.path(c), err)
			}
			lines = append(lines, more...)
		}
	}
	return lines, nil
}

// predict applies the model to the points of a result, with their measured time of computation.
func predict(r *scaling.Result) (lines []line, err error) {
	net, err := scaling.NewNetwork(r.Model, "")
	if err != nil {
		return nil, err
	}
	host := scaling.Host{FLOPS: coreFLOPS, MessageSeconds: messageSeconds}
	if err := host.Link.Set(r.Link); err != nil {
		return nil, err
	}
	for _, p := range r.Points {
		host.ImagesPerSec = 1000 * float64(p.Batch) / float64(p.Workers) / (p.StepMS - p.BesidesMS)
		lines = append(lines, line{p, r, net.StepOf(p).Predict(host)})
	}
	return lines, nil
}

func number(x float64) string { return report.Number(x, 3) }

// beside puts a prediction behind a measurement.
func beside(measured string, model float64) string { return measured + " *" + number(model) + "*" }

// besides returns the cell with the time besides the computation.
func (l line) besides() string {
	at := func(rate float64) float64 { return max(0, 1000*float64(l.Batch)/rate-l.StepMS+l.BesidesMS) }
	return beside(report.Spread([]float64{at(l.Max), l.BesidesMS, at(l.Min)}, 3), l.model.BesidesMS())
}

func (l line) busiest() string {
	return beside(number(l.Traffic.BusiestGradients), l.model.BusiestGradients)
}

// caption says how to read a table.
func caption(r *scaling.Result) string {
	text := "Median (least–greatest), then *the model's prediction*.\n\n"
	if r.SimulateMS > 0 {
		return fmt.Sprintf("**Workers sleep %d ms instead of computing.** All traffic, sums and updates are real. %s", r.SimulateMS, text)
	}
	return text
}

func speedTable(lines []line) string {
	t := report.Table{Head: []string{
		"network", "workers × images", "added by", "images/s", "speed-up", "efficiency", "ms besides", "CPU ms", "core load",
		"busiest link ÷ gradient", "carried ÷ needed",
	}}
	for _, l := range lines {
		t.Add(l.of.Model, fmt.Sprintf("%d × %d", l.Workers, l.Batch/l.Workers), string(l.AddedBy),
			beside(report.Spread([]float64{l.Min, l.ImagesPerSec, l.Max}, 3), l.model.ImagesPerSec),
			number(l.SpeedUp), report.Percent(l.Efficiency), l.besides(), number(l.CPUMS), report.Percent(l.CoreLoad),
			l.busiest(), number(l.Traffic.CarriedNeeded))
	}
	return caption(lines[0].of) + t.String()
}

func bytesTable(lines []line) string {
	t := report.Table{Head: []string{
		"link", "loss", "network", "workers", "added by", "carried ÷ needed", "without headers", "busiest link ÷ gradient", "ms besides", "core load",
	}}
	for _, l := range lines {
		t.Add(l.of.Link, fmt.Sprintf("%g %%", l.of.Loss), l.of.Model, fmt.Sprint(l.Workers), string(l.AddedBy),
			number(l.Traffic.CarriedNeeded), number(l.Traffic.PayloadNeeded), l.busiest(), l.besides(), report.Percent(l.CoreLoad))
	}
	return caption(lines[0].of) + t.String()
}

// simulated returns the table and the picture of series that begin with one worker.
func (s settings) simulated(lines []line) (string, error) {
	panels := []picture.Panel{{Title: "speed-up, simulated", SpeedUp: true}, {Title: "efficiency, % (dashed: model)"}, {Title: "busiest link ÷ gradient"}}
	var one line
	for _, l := range lines {
		if l.of != one.of {
			one = l
			for i := range panels {
				panels[i].Series = append(panels[i].Series, picture.Series{Name: l.of.Model})
			}
		}
		n, speedUp := float64(l.Workers), l.model.ImagesPerSec/one.model.ImagesPerSec
		add := func(p picture.Panel, measured, model float64) {
			c := &p.Series[len(p.Series)-1]
			c.Points, c.Predicted = append(c.Points, picture.Point{X: n, Y: measured}), append(c.Predicted, picture.Point{X: n, Y: model})
		}
		add(panels[0], l.SpeedUp, speedUp)
		add(panels[1], 100*l.Efficiency, 100*speedUp/n)
		add(panels[2], l.Traffic.BusiestGradients, l.model.BusiestGradients)
	}
	image, err := s.draw("scaling-simulated.svg", "Speed-up, efficiency and the busiest link", panels)
	return speedTable(lines) + image, err
}

// draw writes a picture beside the page, and returns the paragraph that shows it.
func (s settings) draw(name, description string, panels []picture.Panel) (string, error) {
	svg, err := picture.Scaling(panels, "svg")
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("\n![%s](%s)\n", description, name), os.WriteFile(filepath.Join(filepath.Dir(s.page), name), svg, 0o644)
}
