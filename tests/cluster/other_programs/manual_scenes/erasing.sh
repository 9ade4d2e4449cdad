# A case with a slide, whose patient was announced.
eventually "microtome teams add Histology --administrator admin"
curl -sf --oauth2-bearer "$MICROTOME_TOKEN" --json '{"accession": "S26-02000", "patient_id": "P0004711", "slides": []}' \
  "$MICROTOME_SERVER/v1/teams/t-1/intake/announcements"
microtome put slide.svs --case S26-02000 --wait
