//go:build long

package projects

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"image"
	"image/png"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/text"
)

// An opinion is what a front end says about two models.
type opinion struct {
	Conclusion string
	Cautions   []string
}

// A pairing is two runs on one set, and what their comparison must say.
type pairing struct {
	name string
	// example returns the target of image i, and the brightness of the image's upper and lower half.
	example        func(i int) (target string, upper, lower int)
	both, old, new string // flags of `train`
	verdict        string
	tradeOff       bool
}

func threeClasses(i int) (string, int, int) {
	return classNames[i%3], 80 * (i % 3), 0
}

// screening has images that look alike in both classes, of which a third are tumours.
func screening(i int) (string, int, int) {
	switch i %= 20; {
	case i < 2:
		return "tumour", 160, 0
	case i < 4:
		return "tumour", 80, 0
	case i < 8:
		return "normal", 80, 0
	}
	return "normal", 0, 0
}

func twoLabels(i int) (string, int, int) {
	return []string{"sky", "sea", "sky|sea"}[i%3], []int{120, 0, 120}[i%3], []int{0, 120, 120}[i%3]
}

func brightness(i int) (string, int, int) {
	return fmt.Sprint(float64(i*37%150) / 10), i * 37 % 150, 0
}

const untrained = "--lr 1e-9"

var pairings = []pairing{
	{"classes", threeClasses, "--label-column target", untrained, "", "better", false},
	{"classes at two sizes", threeClasses, "--label-column target", "--resize 32", untrained, "worse", false},
	{"a positive class", screening, "--label-column target --positive tumour", "--class-weights balanced", "", "unclear", true},
	{"several labels", twoLabels, "--label-column target --label-separator '|'", "", untrained, "worse", false},
	{"numbers", brightness, "--target-column target", untrained, "", "better", false},
	{"folds", threeClasses, "--label-column target --folds 2", untrained, "", "better", false},
}

// writeSet writes 300 images with their table, and one image that the table lacks. That gives each result a caution.
func (p *project) writeSet(c pairing) {
	const side, images = 28, 300
	table := "file,target,split\n"
	if strings.Contains(c.both, "--folds") {
		table = "file,target\n"
	}
	for i := range images + 1 {
		target, upper, lower := c.example(i)
		m := image.NewGray(image.Rect(0, 0, side, side))
		for k := range m.Pix {
			m.Pix[k] = byte(p.random.IntN(40) + []int{upper, lower}[2*k/len(m.Pix)])
		}
		var b bytes.Buffer
		p.must(png.Encode(&b, m))
		p.write(fmt.Sprintf("set/%d.png", i), b.Bytes())
		if i < images {
			table += fmt.Sprintf("%d.png,%s%s\n", i, target, text.If(strings.HasPrefix(table, "file,target,split"), []string{",train", ",test"}[i/160]))
		}
	}
	p.write("set/labels.csv", []byte(table))
}

// TestFrontEndsCompareAlike gives the same pairs of models to the terminal, JSON, the web UI and Python.
func TestFrontEndsCompareAlike(t *testing.T) {
	skip.Long(t)
	if _, err := exec.LookPath("python3"); err != nil || runtime.GOOS == "windows" {
		t.Skip("the test needs python3 and sh")
	}
	pythonPackage, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	programs := testenv.BuildPrograms(t)
	for _, c := range pairings {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := &project{t: t, random: rand.New(rand.NewPCG(1, 0)), dir: t.TempDir(), programs: programs, pythonPackage: pythonPackage}
			p.writeSet(c)
			p.write("compare.py", []byte(compareScript))
			p.run("coordinator train --data set --model lenet-relu --epochs 8 --batch 16 --out old " + c.both + " " + c.old)
			p.run("coordinator train --data set --model lenet-relu --epochs 8 --batch 16 --out new " + c.both + " " + c.new)
			want := p.opinionIn(p.run("coordinator model compare old new -o json"), c)
			if len(want.Cautions) == 0 {
				t.Error("the image without a row has no caution")
			}
			for name, got := range map[string]opinion{
				"JSON for the folder": p.opinionIn(p.run("coordinator model compare old new --data set -o json"), c),
				"the terminal":        p.opinionOfTerminal(),
				"the web UI":          p.opinionOfPage(),
				"Python":              p.opinionIn(p.run(platform.Command("env", "PYTHONPATH="+pythonPackage, "CONVOY_BIN="+programs, "python3", "-B", "compare.py")), c),
			} {
				if !reflect.DeepEqual(got, want) {
					t.Errorf("%s says\n%q, but JSON\n%q", name, got, want)
				}
			}
		})
	}
}

// compareScript prints the attributes of Python's result.
const compareScript = `import json, convoy
c = convoy.compare("old", "new")
print(json.dumps(dict(verdict=c.verdict, trade_off=c.trade_off, conclusion=c.conclusion, cautions=[dict(text=x.text) for x in c.cautions])))`

// opinionIn reads a result in JSON, and checks its verdict.
func (p *project) opinionIn(result string, c pairing) opinion {
	p.t.Helper()
	var j struct {
		Verdict, Conclusion string
		TradeOff            bool `json:"trade_off"`
		Cautions            []cautions.Caution
	}
	p.must(json.Unmarshal([]byte(result), &j))
	if j.Verdict != c.verdict || j.TradeOff != c.tradeOff {
		p.t.Errorf("the verdict is %s and the trade-off %v, want %s and %v: %s", j.Verdict, j.TradeOff, c.verdict, c.tradeOff, j.Conclusion)
	}
	return opinion{j.Conclusion, lists.Map(j.Cautions, func(c cautions.Caution) string { return c.Text })}
}

var (
	conclusionStart = regexp.MustCompile(`^(The new model is|It is unclear|Neither model)`)
	pageConclusion  = regexp.MustCompile(`<p><b>(.*)</b></p>`)
	pageCaution     = regexp.MustCompile(`<p class="caution[^>]*>(.*?)</p>`)
)

// opinionOfTerminal reads the conclusion, and the paragraphs that follow it.
func (p *project) opinionOfTerminal() opinion {
	paragraphs := strings.Split(strings.TrimSpace(p.run("coordinator model compare old new")), "\n\n")
	paragraphs = paragraphs[max(0, slices.IndexFunc(paragraphs, conclusionStart.MatchString)):]
	return opinion{paragraphs[0], lists.Map(paragraphs[1:], func(caution string) string { return strings.TrimPrefix(caution, "warning: ") })}
}

// opinionOfPage reads the paired test on the page that compares the runs.
func (p *project) opinionOfPage() (o opinion) {
	cmd := p.command("coordinator job web old new --http 127.0.0.1:0 2>&1")
	out, err := cmd.StdoutPipe()
	p.must(errors.Join(err, cmd.Start()))
	defer func() { p.must(errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait())) }()
	first, err := bufio.NewReader(out).ReadString('\n')
	p.must(err)
	card := "Comparing the answers"
	for strings.Contains(card, "Comparing the answers") { // each request waits a while for the result
		response, err := http.Get(strings.TrimSpace(first[max(0, strings.Index(first, "http://")):]) + "?job=old&job=new")
		p.must(err)
		page, err := io.ReadAll(response.Body)
		p.must(errors.Join(err, response.Body.Close()))
		_, card, _ = strings.Cut(string(page), `id="paired"`)
		card, _, _ = strings.Cut(card, "</section>")
	}
	if found := pageConclusion.FindStringSubmatch(card); found != nil {
		o.Conclusion = html.UnescapeString(found[1])
	}
	for _, found := range pageCaution.FindAllStringSubmatch(card, -1) {
		o.Cautions = append(o.Cautions, html.UnescapeString(found[1]))
	}
	return o
}
