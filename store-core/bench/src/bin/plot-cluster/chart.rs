//! Line charts, as SVG.

use std::ops::Range;

use anyhow::Result;
use plotters::coord::Shift;
use plotters::coord::ranged1d::{AsRangedCoord, ValueFormatter};
use plotters::prelude::*;

/// They are distinguishable with most forms of colour blindness.
const COLOURS: [RGBColor; 9] = [
    RGBColor(0x2f, 0x7e, 0xd8),
    RGBColor(0xf0, 0x8c, 0x2e),
    RGBColor(0x12, 0xa5, 0x94),
    RGBColor(0xe5, 0x48, 0x4d),
    RGBColor(0xa8, 0x55, 0xc7),
    RGBColor(0x8a, 0x8d, 0x91),
    RGBColor(0x5b, 0xb0, 0x3f),
    RGBColor(0xd6, 0x40, 0x9f),
    RGBColor(0x6e, 0x6a, 0xde),
];
const WIDTH: u32 = 960;

/// Lines of a cost against a size. An axis is logarithmic if its values span more than a factor of 30.
pub(crate) struct Chart {
    pub(crate) title: String,
    pub(crate) across: String,
    pub(crate) up: String,
    /// The label and the points of each line.
    pub(crate) lines: Vec<(String, Vec<(f64, f64)>)>,
}

/// Draws the charts in rows of `columns`.
///
/// # Errors
/// If the library cannot lay them out.
pub(crate) fn render(charts: &[Chart], columns: usize) -> Result<String> {
    let rows = charts.len().div_ceil(columns);
    let height = WIDTH * 2 / 3 * u32::try_from(rows)? / u32::try_from(columns)?;
    let mut svg = String::new();
    {
        let page = SVGBackend::with_string(&mut svg, (WIDTH, height)).into_drawing_area();
        page.fill(&WHITE)?;
        for (chart, area) in charts.iter().zip(page.split_evenly((rows, columns))) {
            let points = || chart.lines.iter().flat_map(|(_, points)| points);
            match (
                axis(points().map(|point| point.0)),
                axis(points().map(|point| point.1)),
            ) {
                (Axis::Linear(x), Axis::Linear(y)) => draw(chart, &area, x, y),
                (Axis::Linear(x), Axis::Logarithmic(y)) => draw(chart, &area, x, y.log_scale()),
                (Axis::Logarithmic(x), Axis::Linear(y)) => draw(chart, &area, x.log_scale(), y),
                (Axis::Logarithmic(x), Axis::Logarithmic(y)) => {
                    draw(chart, &area, x.log_scale(), y.log_scale())
                }
            }?;
        }
        page.present()?;
    }
    Ok(svg)
}

enum Axis {
    Linear(Range<f64>),
    Logarithmic(Range<f64>),
}

/// Returns an axis for the values, with a margin.
fn axis(values: impl Iterator<Item = f64>) -> Axis {
    let (low, high) = values.fold((f64::INFINITY, f64::MIN_POSITIVE), |(low, high), value| {
        (low.min(value), high.max(value))
    });
    if low > 0.0 && high / low > 30.0 {
        Axis::Logarithmic(low / 1.3..high * 1.3)
    } else {
        Axis::Linear(0.0..high * 1.3)
    }
}

fn draw<X, Y>(chart: &Chart, area: &DrawingArea<SVGBackend<'_>, Shift>, x: X, y: Y) -> Result<()>
where
    X: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>>,
    Y: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>>,
{
    let mut drawn = ChartBuilder::on(area)
        .caption(&chart.title, ("sans-serif", 18))
        .margin(14)
        .x_label_area_size(40)
        .y_label_area_size(60)
        .build_cartesian_2d(x, y)?;
    let number = |value: &f64| ((value * 1e3).round() / 1e3).to_string();
    drawn
        .configure_mesh()
        .light_line_style(TRANSPARENT)
        .bold_line_style(BLACK.mix(0.1))
        .label_style(("sans-serif", 14))
        .x_labels(6)
        .x_desc(&chart.across)
        .y_desc(&chart.up)
        .x_label_formatter(&number)
        .y_label_formatter(&number)
        .draw()?;
    for ((label, points), colour) in chart.lines.iter().zip(COLOURS) {
        let style = colour.filled().stroke_width(2);
        drawn
            .draw_series(LineSeries::new(points.iter().copied(), style).point_size(3))?
            .label(label)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 16, y)], style));
    }
    drawn
        .configure_series_labels()
        .position(SeriesLabelPosition::UpperLeft)
        .background_style(WHITE.mix(0.8))
        .label_font(("sans-serif", 14))
        .draw()?;
    Ok(())
}
