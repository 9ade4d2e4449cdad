# A link to a space with one slide.
microtome put slide.svs --space lab --path slide.svs --wait
link=$(microtome shares add lab --hide nothing | grep -o 'http[^ ]*/files/')
