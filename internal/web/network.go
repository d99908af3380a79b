package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"image"
	"image/png"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/kernels"
	"convoy/nn"
)

// Limits of a sheet.
const maxTiles, maxPixels = 96, 1 << 18

type networkView struct {
	Drawing *drawing
	Note    string // why it may be missing
}

// A drawing shows a checkpoint.
type drawing struct {
	Step          int
	Samples       []sample
	Right, Wrong  int  // samples
	Untested      bool // the samples are training examples
	Layers        []nn.Info
	Layer         string // of Maps
	Sample        int    // of Maps
	Kernels, Maps sheet
}

type sample struct {
	Image        template.URL
	Truth        string
	Answer       scoring.Prediction
	Right, Wrong bool
}

// sheet has the first tiles of a picture.Grid.
type sheet struct {
	Title string
	Lines []string
	Tiles []tile
	Total int
}

type tile struct {
	Image template.URL
	Label string
}

func (v *visit) network() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		j, p := d.Run.JobStatus, v.page
		if !v.mayOpen(j, &d.Network.Note) {
			return
		}
		d.addModelCautions()
		layer, chosen := v.Query.Get("layer"), v.number("sample", 0, scoring.MaxSamples-1)
		key := fmt.Sprint(identity(j), " ", chosen, " ", layer)
		drawn, err := p.drawings.get(v.ctx, key, j.CheckpointSha256, func(ctx context.Context, old *drawing) (*drawing, time.Duration, error) {
			drawn, err := p.painter.paint(ctx, p.reader, j, layer, chosen, old != nil && j.Phase.Running())
			return drawn, lifeOf(err), err
		})
		v.note(err)
		d.Network.Drawing = drawn
		if errors.Is(err, errResting) {
			d.Network.Note = "The pictures will follow: drawing may take only a small share of this machine's time."
		}
	}, "network")
}

// mayOpen reports whether a job has a checkpoint that the visitor may see. Without one it sets note.
func (v *visit) mayOpen(j *api.JobStatus, note *string) bool {
	switch {
	case !v.MaySee(j.Owner):
		v.note(refusal(codes.PermissionDenied, "only the owner of job %s and admins may see its network and data", j.Job))
	case j.CheckpointSha256 != "":
		return true
	case j.Phase.Ended():
		*note = "The job ended without a checkpoint."
	default:
		*note = "The job has no checkpoint. It writes one after each epoch, or as often as checkpoint.every says."
	}
	return false
}

// A model is a network with its answers to some examples.
type model struct {
	*scoring.Network
	samples []scoring.Sample
}

func classify(t *scoring.Network, examples []scoring.Example) (model, error) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	samples, err := t.Samples(pool, examples)
	return model{t, samples}, err
}

// draw shows the feature maps of a layer for a sample. "" means the first layer.
func (m model) draw(layer string, chosen int) (*drawing, error) {
	pool := kernels.NewPool(1)
	defer pool.Close()
	d := &drawing{Step: m.Step, Sample: min(chosen, len(m.samples)-1), Untested: m.Recipe.Data.Test == 0}
	d.Layers = slices.DeleteFunc(m.Net.Layers(), func(l nn.Info) bool { return l.Auxiliary })
	d.Layer = cmp.Or(layer, d.Layers[0].Name)
	maps, err := m.FeatureGrid(pool, m.samples[d.Sample].Name, m.samples[d.Sample].Input, d.Layer)
	if err != nil {
		return nil, refusal(codes.InvalidArgument, "%v", err)
	}
	filters, err := m.Filters()
	if err != nil {
		filters.Title = err.Error()
	}
	var e encoder
	d.Maps, d.Kernels = e.sheet(maps), e.sheet(filters)
	for _, s := range m.samples {
		d.Samples = append(d.Samples, sample{e.url(s.Image), s.Truth, s.Answer, s.Right, s.Wrong})
		if s.Right {
			d.Right++
		} else if s.Wrong {
			d.Wrong++
		}
	}
	return d, e.err
}

// encoder writes small images as data URLs. It is a png.EncoderBufferPool, because a compressor
// takes longer to set up than to run.
type encoder struct {
	buffer *png.EncoderBuffer
	err    error
}

func (e *encoder) Get() *png.EncoderBuffer  { return e.buffer }
func (e *encoder) Put(b *png.EncoderBuffer) { e.buffer = b }

func (e *encoder) url(img image.Image) template.URL {
	var b bytes.Buffer
	e.err = cmp.Or(e.err, (&png.Encoder{CompressionLevel: png.BestSpeed, BufferPool: e}).Encode(&b, img))
	return pngURL(b.Bytes())
}

func pngURL(content []byte) template.URL {
	return template.URL("data:image/png;base64," + base64.StdEncoding.EncodeToString(content))
}

func (e *encoder) sheet(g picture.Grid) sheet {
	s := sheet{Title: g.Title, Lines: g.Lines, Total: len(g.Tiles)}
	for i, t := range g.Tiles {
		if size := t.Image.Bounds().Size(); i == maxTiles || i*size.X*size.Y >= maxPixels {
			break
		}
		s.Tiles = append(s.Tiles, tile{e.url(t.Image), t.Label})
	}
	return s
}
