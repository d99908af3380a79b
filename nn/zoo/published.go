package zoo

// DefaultPretrained is the model of a job that asks for pretrained weights and names no model.
const DefaultPretrained = "resnet18"

// Pin identifies the weights on Hugging Face that model.pretrained takes.
type Pin struct {
	Repository, Commit string
	SHA256             string // of model.safetensors; it decides, whichever server sends the file
	Licence            string // as the model card states it
}

// Address returns the pin as a value of model.weights.
func (p Pin) Address() string { return p.Repository + "@" + p.Commit }

// published adds to a model what it is called in a config.json, and its pinned weights.
func (m Model) published(timm, transformers string, pin Pin) Model {
	m.Names.Timm, m.Names.Transformers, m.Pretrained = timm, transformers, pin
	return m
}
