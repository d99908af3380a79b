package modelcmd

import (
	"fmt"

	"convoy/cmd/internal/cli/outfile"
	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

func (r evaluated) title() string {
	return fmt.Sprintf("%s on %s", r.Network.Recipe.Model, r.Set.Manifest.Name) + text.If(!r.IsWhole(), ", "+r.Split)
}

// drawROC writes the curves of the classes with the lowest AUC.
func (r evaluated) drawROC(file *outfile.PictureFile) error {
	if !r.Outcomes.HasProbabilities() {
		return failure.Usagef("--roc: %s", r.TooLarge())
	}
	p := r.ROCPicture(r.Network, r.Scope(), r.ByImage, r.ByGroup)
	if p == nil {
		return failure.Usagef("--roc: no class has both positive and negative examples: evaluate images of at least two classes")
	}
	p.Title = "ROC curves of " + r.title()
	content, err := p.Encode(file.Format)
	if err != nil {
		return err
	}
	return file.Write(content)
}

// drawPlot writes the predicted against the true values.
func (r evaluated) drawPlot(file *outfile.PictureFile) error {
	all := r.ByTarget
	shown := scoring.Weakest(all, picture.MaxParityPanels)
	content, err := picture.Parity{
		Title: r.title(), Panels: lists.Map(shown, scoring.TargetScore.Panel),
		Lines: []string{r.Scope() + "; darker dots stand for more of them" + text.If(len(shown) < len(all), "; "+weakestWords(shown, all))},
	}.Encode(file.Format)
	if err != nil {
		return err
	}
	return file.Write(content)
}

// album returns the mistakes' captions, without their images.
func (r evaluated) album() picture.Album {
	if r.ByTarget != nil {
		return r.errorAlbum()
	}
	a := picture.Album{Title: "the most confident mistakes of " + r.title(), Lines: []string{r.Scope() + text.If(len(r.Mistakes) == 0, ", and no mistake")}}
	for _, m := range r.Mistakes {
		a.Photos = append(a.Photos, picture.Captioned{File: exampleOf(m), Caption: []string{
			"labelled " + r.Network.Names(m.Labels),
			fmt.Sprintf("%s %s", verdict(m), r.Names[m.Class]),
			"probability " + text.Percent(m.Probability),
			fmt.Sprintf("logit margin %.2f", m.Margin),
		}})
	}
	return a
}

func (r evaluated) errorAlbum() picture.Album {
	return picture.Album{Title: "the largest errors of " + r.title(), Lines: []string{r.Scope()}, Photos: lists.Map(r.Mistakes, func(m scoring.Mistake) picture.Captioned {
		miss := r.Network.Miss(m)
		return picture.Captioned{File: exampleOf(m), Caption: []string{miss.Target, "true " + miss.Truth, "predicted " + miss.Predicted}}
	})}
}

// drawAlbum gives the captions of an album their images, and writes it.
func drawAlbum(file *outfile.PictureFile, album picture.Album, set *data.Set, shown []scoring.Mistake) error {
	images, err := scoring.Pictures(set, shown, picture.AlbumSide)
	if err != nil {
		return err
	}
	for i, img := range images {
		album.Photos[i].Image = img
	}
	return file.Draw(album.Draw)
}
