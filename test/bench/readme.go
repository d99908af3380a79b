package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"convoy/internal/lab"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// This file writes the measured figures into the project's README.

// readmePath is from the top of the repository.
const readmePath = "README.md"

// readmeParts returns the parts whose figures README shows. They must share one commit and one machine.
func readmeParts() []part {
	return []part{
		stepsPart(), drawnNetworksPart(), effortPart(), fineTuningPart(), inferencePart(),
		twoCoresPart(), ddpPart(), wholeJobPart(), recoveryPart(), firstRunPart(),
	}
}

// readmeFigures has the results of readmeParts.
type readmeFigures struct {
	rows    map[string][]row // by the name of their part
	records []record
}

func (f folder) readmeFigures() (readmeFigures, error) {
	figures := readmeFigures{rows: map[string][]row{}}
	for _, p := range readmeParts() {
		records, err := f.records(p)
		if err != nil {
			return figures, err
		}
		if len(records) < len(p.subjects) {
			return figures, fmt.Errorf("%s needs all subjects of %s: run `make bench PARTS=%[2]s`", readmePath, p.name)
		}
		figures.rows[p.name] = rowsOf(p, records)
		figures.records = append(figures.records, records...)
	}
	return figures, nil
}

// writeReadme brings README's generated sections and its chart up to date.
func (f folder) writeReadme() error {
	old, err := os.ReadFile(readmePath)
	figures, failed := f.readmeFigures()
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(readmePath, []byte(figures.fill(string(old))), 0o644),
		os.WriteFile(speedChartPath, []byte(figures.speedChart()), 0o644))
}

// fill returns README's text with current generated sections.
func (f readmeFigures) fill(readme string) string {
	sections := f.sections()
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		readme = withSection(readme, name, sections[name])
	}
	return readme
}

// sections returns the generated text by the name in its comments.
func (f readmeFigures) sections() map[string]string {
	minutes := lab.Median(f.row("first-run", "`go run ./cmd/coordinator train`").Figures["first"])
	return map[string]string{
		"first-build": fmt.Sprintf("The first command trains a small network on generated digits, after a first build that takes [%.1f minutes on two cores](test/bench/results/speed.md#first-run). The second runs the tests, and is optional.\n", minutes),
		"speed": fmt.Sprintf("[![A bar chart: Convoy trains %d networks %s times as fast as PyTorch in float32, on two CPU cores](%s)](test/bench/results/speed.md#training-step)\n",
			len(f.rows["steps"]), rangeOfMedians(f.rows["steps"], leadOverPyTorch), speedChartPath),
		"performance": f.performanceTable() + "\n" + caption(f.records),
	}
}

// row returns the row of a part whose labels begin with these.
func (f readmeFigures) row(part string, labels ...string) row {
	return lists.Find(f.rows[part], func(r row) bool { return slices.Equal(r.Labels[:len(labels)], labels) })
}

// A measure returns one value for each turn of a row.
type measure func(row) []float64

// quotientOf returns the measure that divides two figures turn by turn.
func quotientOf(ours, theirs string) measure {
	return func(r row) []float64 { return quotients(r.Figures[ours], r.Figures[theirs]) }
}

// leadOverPyTorch divides Convoy's throughput in a row of steps by that of PyTorch's best float32 setting.
func leadOverPyTorch(r row) []float64 { return quotients(r.Figures["convoy"], bestTorch(r)) }

// rangeOfMedians writes the smallest and the largest of the rows' medians.
func rangeOfMedians(rows []row, m measure) string {
	medians := lists.Map(rows, func(r row) float64 { return lab.Median(m(r)) })
	return text.Significant(slices.Min(medians)) + " to " + text.Significant(slices.Max(medians))
}

// middle writes the median of the samples.
func middle(samples []float64) string { return text.Significant(lab.Median(samples)) }

func (f readmeFigures) performanceTable() string {
	table := []string{"| measurement | result |", "|---|---|"}
	add := func(measurement, link, result string) {
		table = append(table, fmt.Sprintf("| [%s](test/bench/results/%s) | %s |", measurement, link, result))
	}
	add("training step", "speed.md#training-step", f.trainingStep())
	add("networks that are not built in", "networks.md#drawn-networks", f.drawnNetworks())
	add("CIFAR-10 from scratch, in JPEG files", "effort.md#levels-of-effort", f.fromScratch())
	add("fine-tuning ResNet-18 on 500 photos", "accuracy.md#fine-tuning", f.fineTuning("resnet18"))
	add("a linear probe on DINOv2, on those photos", "accuracy.md#fine-tuning", f.fineTuning("dinov2-small"))
	add("inference in float32", "speed.md#inference", f.inference())
	add("training on two cores", "speed.md#two-cores", rangeOfMedians(f.rows["two-cores"], quotientOf("2", "1"))+" times as fast as on one core")
	add("training on two workers", "clusters.md#compared-with-distributeddataparallel", f.twoWorkers())
	add("fine-tuning on eight machines, with simulated computation", "clusters.md#fine-tuning-on-eight-machines", f.eightMachines())
	add("recovery from a crash", "clusters.md#recovery-from-faults", f.recovery())
	return strings.Join(table, "\n") + "\n"
}

func (f readmeFigures) trainingStep() string {
	rows := f.rows["steps"]
	result := fmt.Sprintf("%s times the throughput of PyTorch at its best float32 setting, over %d networks", rangeOfMedians(rows, leadOverPyTorch), len(rows))
	if len(rows[0].Figures[autocast.name]) > 0 { // only some processors have bfloat16
		result += fmt.Sprintf("; %s times if PyTorch uses the less precise bfloat16", rangeOfMedians(rows, quotientOf("convoy", autocast.name)))
	}
	return result
}

func (f readmeFigures) drawnNetworks() string {
	lead := quotientOf("convoy", "pytorch")
	all, repeated := f.rows["drawn-networks"][0], f.rows["drawn-networks"][1:]
	lowest := slices.Min(lead(all))
	for _, r := range repeated {
		lowest = min(lowest, slices.Min(lead(r)))
	}
	return fmt.Sprintf("a median of %s times the training throughput of eager PyTorch, over %d random networks; the worst single measurement was %s times",
		middle(lead(all)), len(lead(all)), text.Significant(lowest))
}

func (f readmeFigures) fromScratch() string {
	reached := func(program string, effort int) string {
		r := f.row("effort", "cifar10", program, fmt.Sprintf("`--effort %d`", effort))
		return fmt.Sprintf("%s %% in %s CPU seconds", middle(r.Figures["accuracy"]), middle(r.Figures["seconds"]))
	}
	return fmt.Sprintf("with `--pretrained=false --effort 1`, an accuracy of %s, where the same recipe in PyTorch reaches %s; with `--effort 3`, %s",
		reached(byConvoy, 1), reached(byPyTorch, 1), reached(byConvoy, 3))
}

func (f readmeFigures) fineTuning(model string) string {
	figures := f.row("fine-tuning", "`--model "+model+"`").Figures
	return fmt.Sprintf("an accuracy of %s %% in %s CPU seconds, where a usual PyTorch script reaches %s %% in %s CPU seconds",
		middle(figures["convoy"]), middle(figures["convoy_seconds"]), middle(figures["torch"]), middle(figures["torch_seconds"]))
}

func (f readmeFigures) inference() string {
	rows := lists.Where(f.rows["inference"], func(r row) bool { return r.Labels[1] == manyImages })
	return fmt.Sprintf("%s times the throughput of ONNX Runtime and %s times that of OpenVINO, over %d networks",
		rangeOfMedians(rows, quotientOf("convoy", onnxRuntime)), rangeOfMedians(rows, quotientOf("convoy", openVINO)), len(rows))
}

func (f readmeFigures) twoWorkers() string {
	lead := func(model string) string { return middle(quotientOf("cluster", "ddp")(f.row("ddp", model))) }
	return fmt.Sprintf("%s times the throughput of PyTorch's DistributedDataParallel for LeNet, and %s times for ResNet-18", lead("lenet-relu"), lead("resnet18"))
}

func (f readmeFigures) eightMachines() string {
	fast, slow := variant{gigabit, wholeJobRank}, variant{100e6, wholeJobRank}
	speedUp := func(v variant) string { return middle(speedUps(f.row("whole-job", v.newRow().Labels...))) }
	return fmt.Sprintf("with %s, %s times as fast as on one machine over links of 1 Gbit/s, and %s times over 100 Mbit/s", fast.gradients(), speedUp(fast), speedUp(slow))
}

func (f readmeFigures) recovery() string {
	after := func(fault string) string { return spread(f.row("recovery", fault).Figures["ms"]) }
	return fmt.Sprintf("a LeNet job continues %s ms after a worker is killed, and %s ms after the leading coordinator is killed", after(workerKilled), after(leaderKilled))
}
