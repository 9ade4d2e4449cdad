# A study that one patient has left.
source "$(dirname "${BASH_SOURCE[0]}")/guide-study.sh"
upload_study
microtome materials attach clinical.xlsx --space study
microtome materials set --space study --prefix slides/site-b/002.svs --attribute 'Stays in study=no'
