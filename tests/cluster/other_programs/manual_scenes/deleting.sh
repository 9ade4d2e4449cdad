# A case with a slide.
eventually "microtome teams add Histology --administrator admin"
microtome cases add Histology S26-02000
microtome put slide.svs --case S26-02000 --wait

before_2() { eventually "microtome materials deletions | grep -q slide.svs"; }
