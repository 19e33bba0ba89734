//! The plot: time against number of objects, with one line for each case of our engine.

use anyhow::Result;

use super::Row;
use crate::case::Case;
use crate::effort::float;
use crate::plot::Chart;

pub(super) fn render(rows: &[Row]) -> Result<String> {
    let line = |case: Case| {
        let of_case = rows.iter().filter(|row| row.case == case);
        let points: Vec<_> = of_case.map(|row| (float(row.objects), row.ours)).collect();
        (!points.is_empty()).then(|| (case.label().to_owned(), points))
    };
    let chart = Chart {
        title: "time of each operation".to_owned(),
        across: "objects".to_owned(),
        up: "ns".to_owned(),
        lines: Case::PLOTTED.into_iter().filter_map(line).collect(),
    };
    crate::plot::render(&[chart], 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::rows::tests::report;

    #[test]
    fn every_case_has_a_point_per_size() {
        let rows = report().rows();
        for (rows, points) in [(&rows[..], 4), (&rows[..2], 2)] {
            let svg = render(rows).unwrap();
            assert_eq!(svg.matches("<circle").count(), points);
            assert!(svg.contains("get by id, fresh snapshot"));
        }
    }
}
