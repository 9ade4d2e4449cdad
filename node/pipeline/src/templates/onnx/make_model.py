"""Writes model.onnx, a placeholder that compares a tile's mean blue with its mean red. Needs the package "onnx"."""

import onnx

model = onnx.parser.parse_model("""
    <ir_version: 8, opset_import: ["": 17], metadata_props: [
        "classes": "purple,pink", "mpp": "0.5", "mean": "0.485,0.456,0.406", "std": "0.229,0.224,0.225",
        "score": "logit", "placeholder": "true"
    ]>
    colour (float[batch, 3, 224, 224] tiles) => (float[batch, 2] scores)
    <float[3, 2] weights = {-1, 1, 0, 0, 1, -1}>
    {
        means = ReduceMean <axes = [2, 3], keepdims = 0> (tiles)
        scores = MatMul (means, weights)
    }
""")
onnx.save(model, "model.onnx")
