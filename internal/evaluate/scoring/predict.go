package scoring

import (
	"convoy/infer"
	"convoy/internal/modelfile"
)

// Model returns the network for predictions, with the names and thresholds that are known at the
// time of the call.
func (t *Network) Model(o infer.Options) (*infer.Model, error) {
	c, err := t.Card()
	if err != nil {
		return nil, err
	}
	o.Device, o.DeviceNote = t.device, t.deviceNote
	return infer.New(modelfile.Model{Recipe: t.Recipe, Step: t.Step, Digest: t.Digest, Net: t.Net, Params: t.Params, Card: c}, o)
}
